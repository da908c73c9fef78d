/** Caches the previous release's packages, for tests that later run without a route to npm. */
import { rmSync } from "node:fs";
import { PREVIOUS_RELEASE } from "../../released/releases";
import { checkOutVersion, hasVersion } from "./earlier-version";

if (!hasVersion(PREVIOUS_RELEASE)) process.exit(2);
rmSync(checkOutVersion(PREVIOUS_RELEASE), { recursive: true });
