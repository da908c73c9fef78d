import { overriding } from "../../../src/simulation/runtime/overriding";
import { inspect } from "../../support/inspect";
import { SNAPSHOT_MATCHES_LOG } from "../check-names";
import type { Mutant } from "./mutant";

export const uncommittedSnapshotted: Mutant = {
  id: "uncommitted-snapshotted",
  bug: "A snapshot holds the latest configuration, though its entry is not committed yet.",
  source: "canonical/raft#250",
  caughtBy: [SNAPSHOT_MATCHES_LOG],
  ports: (countCall) => ({
    wrapSnapshots: (snapshots, node) =>
      overriding(snapshots, {
        write(cut, about) {
          const configuration = inspect(node)?.context.configurations.at(-1);
          if (configuration === undefined) return snapshots.write(cut, about);
          countCall();
          return snapshots.write(cut, { ...about, configuration });
        },
      }),
  }),
  // A leader that is cut off adds a node, in its own log alone.
  script: {
    seedsMax: 1,
    play({ kit }) {
      const leader = kit.leader();
      kit.run(1000);
      kit.set("key", "1").wait();
      kit.isolate(leader);
      kit.addMember(kit.join(), { on: leader });
      kit.run(10);
      kit.takeSnapshot(leader).wait();
    },
  },
};
