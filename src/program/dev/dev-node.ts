/** A node of a local cluster: the node program, on a network that its supervisor can partition. */
import { dirname, join } from "node:path";
import { agreeOnSeed } from "../founding/founding-seed";
import { runNodeProgram } from "../node/node-program";
import { FOUNDERS } from "./layout";
import { PartitionedNetwork } from "./partitioned-network";
import type { NodeMessage, Partition } from "./protocol";

const REPORT_POLL_MS = 50;

function send(message: NodeMessage): void {
  // Sending fails only if the supervisor has died, and then this node stops.
  process.send?.(message, () => {});
}

/** The file is in a founder's directory, so that it is deleted together with the data. */
function sharedSeed(directory: string): number | null {
  const data = dirname(directory);
  const directories = FOUNDERS.map((id) => join(data, `${id}`));
  return agreeOnSeed(directories, join(data, `${FOUNDERS[0]}`, "dev-seed"));
}

/** Runs in a child process of a supervisor, with the flags of `serve`. Returns the exit code. */
export async function runDevNode(args: readonly string[]): Promise<number> {
  const network = new PartitionedNetwork();
  const configured = Promise.withResolvers<void>();
  let isolatedIds: readonly number[] = [];
  process.on("message", (partition: Partition) => {
    const { isIsolated, isolatedAddresses } = partition;
    network.block((address) => isolatedAddresses.includes(address) !== isIsolated);
    isolatedIds = partition.isolatedIds;
    configured.resolve();
  });
  // The channel closes even if the supervisor is killed with SIGKILL.
  process.on("disconnect", () => process.kill(process.pid, "SIGTERM"));
  if (!process.connected) return 0;
  send("listening");
  await configured.promise;
  return runNodeProgram(args, {
    wrapNetwork: (tcp) => network.wrap(tcp),
    sharedSeed,
    onRemoved: () => send("removed"),
    onServing: ({ handle: { status } }) => {
      let last: NodeMessage | null = null;
      setInterval(() => {
        const { leaderId, term } = status.vitals();
        const configuration = status.committedConfiguration;
        const isReady = status.notReadyReason() === null;
        const report = { configuration, isolatedIds, isReady, leaderId, term };
        if (!Bun.deepEquals(report, last)) send(report);
        last = report;
      }, REPORT_POLL_MS).unref();
    },
  });
}
