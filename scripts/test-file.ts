/**
 * `npm run test:file -- NAME... [OPTION...]` runs test files of any suite. A name is the path of a
 * file or folder, or the end of a file's path, in which `.test.ts` and `.slow.test.ts` are
 * optional. Options such as `-t TITLE` go to `bun test`.
 */
import { join } from "node:path";
import { testFileCommand } from "./run-tests/test-files";

const root = join(import.meta.dir, "..");
const USAGE = "usage: npm run test:file -- NAME... [OPTION...]";

if (process.argv[2] === "--help" || process.argv[2] === "-h") {
  console.log(USAGE);
  process.exit(0);
}

let command: readonly string[];
try {
  // npm runs scripts in the project's root, and passes the user's folder in `INIT_CWD`.
  command = testFileCommand(process.argv.slice(2), root, process.env.INIT_CWD ?? process.cwd());
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  console.error(USAGE);
  process.exit(2);
}
process.chdir(root);
// Replacing this process lets signals reach the tests, and makes their exit code the result.
process.execve?.(process.execPath, ["bun", ...command], process.env);
throw new Error("this version of Bun has no process.execve; run npm install");
