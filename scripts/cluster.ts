/**
 * `npm start` runs all lines of the Procfile concurrently, as `balsa dev` does with its nodes.
 * Unlike Foreman and nf, it keeps the other nodes running when one dies.
 *
 * Usage: bun scripts/cluster.ts [path of a Procfile]
 */
import { mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { controlSocketPath, runNodes } from "../src/program/dev/dev";
import { projectRoot, readProcfile } from "./procfile";

const path = process.argv[2];
const nodes = readProcfile(path).map(({ command, name }) => ({
  name,
  // Each line starts with `exec`, so the process is the node itself and has no children to find.
  command: ["/bin/sh", "-c", command],
  api: /--api (\S+)/.exec(command)?.[1] ?? null,
}));
const data = join(path === undefined ? projectRoot : dirname(path), "data");
if (path === undefined) mkdirSync(data, { recursive: true });
process.exitCode = await runNodes(nodes, {
  folder: projectRoot,
  socket: controlSocketPath(data),
}).catch(({ message }) => {
  console.error(`balsa: ${message}`);
  return 1;
});
