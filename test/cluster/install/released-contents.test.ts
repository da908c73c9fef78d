/** Opens the data of the releases that `released/contents.slow.test.ts` omits. */
import { testContents } from "../../released/contents";
import { RELEASES_WITH_SAME_FORMATS } from "../../released/releases";

testContents(RELEASES_WITH_SAME_FORMATS);
