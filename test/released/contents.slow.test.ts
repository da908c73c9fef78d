/** Opens the data of each format. `cluster/install/released-contents` has the other releases. */
import { testContents } from "./contents";
import { RELEASES, RELEASES_WITH_SAME_FORMATS } from "./releases";

testContents(RELEASES.slice(1).filter((release) => !RELEASES_WITH_SAME_FORMATS.includes(release)));
