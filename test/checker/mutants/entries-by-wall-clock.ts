import { COMMAND_OVERHEAD_BYTES, encodeEntry } from "../../../src/codec/entries";
import type { LogEntry } from "../../../src/model/types";
import { overriding } from "../../../src/simulation/runtime/overriding";
import { inspect } from "../../support/inspect";
import { CLUSTER_TIME } from "../check-names";
import type { Mutant } from "./mutant";

/** Returns the entry with a different timestamp. */
function dated(entry: LogEntry, timeMs: number): LogEntry {
  if (entry.kind !== "command") return entry;
  const command = entry.record.subarray(COMMAND_OVERHEAD_BYTES);
  return encodeEntry({ kind: "command", command }, { ...entry, timeMs });
}

export const entriesByWallClock: Mutant = {
  id: "entries-by-wall-clock",
  bug: "Entries use the leader's wall clock, so a clock jump applies retried writes twice.",
  source: "etcd-io/etcd#7565",
  caughtBy: [CLUSTER_TIME],
  ports: (countCall) => ({
    wrapLog: (log, node) => {
      let lastMs = 0;
      return overriding(log, {
        append(entries, options) {
          const isLeader = inspect(node)?.context.leadership !== null;
          lastMs = Math.max(lastMs, (entries.at(-1)?.timeMs ?? 0) + node.wallOffsetMs);
          if (isLeader) countCall();
          log.append(isLeader ? entries.map((one) => dated(one, lastMs)) : entries, options);
        },
      });
    },
  }),
  script: {
    seedsMax: 1,
    play({ kit }) {
      const leader = kit.leader();
      kit.set("key", "1").wait();
      leader.wallOffsetMs = 900_000;
      kit.set("key", "2").wait();
    },
  },
};
