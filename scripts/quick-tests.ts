/** `npm test` runs the quick tests. With `--changed`, it runs the affected slow files too. */
import bunfig from "../bunfig.toml";

const args = process.argv.slice(2);
const isForChanges = args.some((arg) => /^--changed(=|$)/.test(arg));
const ignored: readonly string[] = bunfig.test.pathIgnorePatterns;
const withSlowFiles = ignored
  .filter((pattern) => !pattern.endsWith(".slow.test.ts"))
  .map((pattern) => `--path-ignore-patterns=${pattern}`);

const options = ["--parallel", "--no-isolate", "--timings", "test/timings.json", "--dots"];
const command = ["bun", "test", ...options, ...(isForChanges ? withSlowFiles : []), ...args];
// The last compiler tier costs short tests more than it saves.
const env = isForChanges ? process.env : { ...process.env, BUN_JSC_useFTLJIT: "0" };
// Replacing this process lets signals reach the tests, and makes their exit code the result.
process.execve?.(process.execPath, command, env);
throw new Error("this version of Bun has no process.execve; run npm install");
