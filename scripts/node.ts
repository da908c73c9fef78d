/**
 * `npm run node -- 1` runs one line of the Procfile, to restart a killed node. The node inherits
 * the terminal, and this script exits with its exit code.
 */
import { listenForStop, onStopSignal, RUNNER_VARIABLE } from "../src/program/process/stop-signals";
import { projectRoot, readProcfile } from "./procfile";

const wanted = process.argv[2] ?? "";
const entries = readProcfile();
const entry = entries.find(({ name }) => name === wanted || name === `n${wanted}`);
if (!entry) {
  console.error(`usage: npm run node -- ${entries.map(({ name }) => name).join(" | ")}`);
  process.exit(2);
}

const child = Bun.spawn(["/bin/sh", "-c", entry.command], {
  cwd: projectRoot,
  env: { ...process.env, [RUNNER_VARIABLE]: `${process.pid}` },
  stdio: ["inherit", "inherit", "inherit"],
});
// Ctrl-C reaches the node directly. Forward signals that are sent only to this process.
onStopSignal((signal) => child.kill(signal));
listenForStop();
process.exitCode = await child.exited;
