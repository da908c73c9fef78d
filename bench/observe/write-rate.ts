/** Measures a cluster's write throughput in a closed loop. */

import type { NodeActor } from "../../src/actors/node.actor";
import { RequestError } from "../../src/model/errors";
import { textToKey } from "../../src/model/key";
import { trusted } from "../../src/simulation/pending-request";
import { toCommand, type WriteCall } from "../../src/simulation/write-call";

/** Number of concurrent writes. */
const WRITERS = 256;
const VALUE = "v".repeat(256);
const TIMEOUT_MS = 10_000;

export interface WriteRate {
  /** Per second of wall-clock time, which other processes affect. */
  readonly perSecond: number;
  /** Per second of this process's CPU time, which is more stable on a busy machine. */
  readonly perCpuSecond: number;
}

/** Writes to the leader of `nodes` for `ms`. Throws if there is no leader. */
export async function measureWrites(nodes: readonly NodeActor[], ms: number): Promise<WriteRate> {
  const leader = nodes.find(({ raft }) => raft.isServing);
  if (leader === undefined) throw new Error("no leader: the machine is too busy to measure");
  const cpu = process.cpuUsage();
  const startMs = performance.now();
  const endMs = startMs + ms;
  let written = 0;
  let next = 0;
  await Promise.all(
    Array.from({ length: WRITERS }, async () => {
      while (performance.now() < endMs) {
        await write(leader, `key-${next++ % 10_000}`);
        written += 1;
      }
    }),
  );
  const { system, user } = process.cpuUsage(cpu);
  return {
    perSecond: (1_000 * written) / (performance.now() - startMs),
    perCpuSecond: (1_000_000 * written) / (system + user),
  };
}

function write(leader: NodeActor, key: string): Promise<void> {
  const command: WriteCall = {
    op: "set",
    key: textToKey(key),
    value: { kind: "text", text: VALUE },
    condition: null,
    idempotencyKey: null,
  };
  return new Promise((resolve, reject) =>
    leader.parts.proposals.propose(toCommand(command), trusted(TIMEOUT_MS), (end) =>
      end instanceof RequestError ? reject(end) : resolve(),
    ),
  );
}
