/** An edit of `package.json` must reach the lockfile, or the next install changes a clone. */
import { expect, test } from "bun:test";
import manifest from "../../package.json";
import lockfile from "../../package-lock.json";

test.each(["dependencies", "devDependencies", "optionalDependencies", "peerDependencies"])(
  "the lockfile has the %s of package.json",
  (field) => {
    expect(lockfile.packages[""][field], "run npm install").toEqual(manifest[field]);
  },
);
