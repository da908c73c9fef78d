/** `.npmrc` keeps a plain `npm install` from writing the lockfile, so it can become outdated. */
import { expect, test } from "bun:test";
import manifest from "../../package.json";
import lockfile from "../../package-lock.json";

test.each(["dependencies", "devDependencies", "optionalDependencies", "peerDependencies"])(
  "the lockfile has the %s of package.json",
  (field) => {
    expect(lockfile.packages[""][field], "run npm install --save").toEqual(manifest[field]);
  },
);
