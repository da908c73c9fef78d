/** The commands that a local cluster's messages advise, with the flags that this cluster needs. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { DEV_DEFAULTS } from "../cli/commands/dev";
import { balsaCommand } from "../cli/invocation";
import { FOUNDERS, Layout } from "./layout";

/** The distance between the first ports that are tried, which leaves ports for added nodes. */
const PORT_STEP = 10;

const quote = (word: string): string =>
  /^[\w./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

/** Returns a `dev` command, such as `start 2`, for this cluster. */
export function devCommand({ options: { data } }: Layout, args: string): string {
  const dataFlag = data === DEV_DEFAULTS.data ? "" : ` --data ${quote(data)}`;
  return `${balsaCommand()} dev ${args}${dataFlag}`;
}

/** Returns a client command, such as `status`, for this cluster. */
export function clientCommand(layout: Layout, args: string): string {
  const words = [balsaCommand(), args];
  if (layout.options.firstPort !== DEV_DEFAULTS.firstPort) {
    const addresses = layout.nodeIds().map((id) => layout.apiAddress(id));
    words.push("--endpoints", addresses.join());
  }
  if (layout.options.hasTls) words.push("--ca", quote(layout.caFile));
  return words.join(" ");
}

export const describeRunning = (layout: Layout): string =>
  `the nodes under ${resolve(layout.options.data)} are already running; ` +
  `to restart the stopped ones, run: ${devCommand(layout, "start")}`;

/** Advises `balsa dev` however the cluster was started, because npm and foreman keep `--port`. */
export function adviseOtherPorts(layout: Layout, isProcfileLine: boolean): string {
  const { data, firstPort, hasTls } = layout.options;
  // Nodes with data keep the founders' peer addresses, whatever `--port` says. The other lines of
  // a Procfile are starting, and may create their data at any moment.
  const withData = FOUNDERS.filter((id) => existsSync(layout.directory(id)));
  const needsNewData =
    withData.length === FOUNDERS.length
      ? FOUNDERS.some((id) => layout.isPeerPortTaken(id))
      : withData.length > 0 || isProcfileLine;
  for (let port = firstPort + PORT_STEP; ; port += PORT_STEP) {
    const folder = needsNewData ? join(data, `port-${port}`) : data;
    const other = new Layout({ data: folder, firstPort: port, hasTls });
    if (FOUNDERS.some((id) => other.findTakenPort(id) !== undefined)) continue;
    const command = devCommand(other, `--port ${port}${hasTls ? " --tls" : ""}`);
    return `${needsNewData ? "start an empty cluster on" : "use"} other ports with: ${command}`;
  }
}

/** For a node whose data is lost. Its ID cannot be used again. */
export const adviseReplacement = (layout: Layout, id: number): string =>
  "Its data is lost, so it cannot rejoin. If no majority has its data, stop the cluster and " +
  `delete ${resolve(layout.options.data)}. Otherwise, replace the node with: ` +
  `${clientCommand(layout, `members remove ${id}`)} && ${devCommand(layout, "add")}`;
