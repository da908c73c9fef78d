import { logIndex } from "../../../src/model/types";
import { overriding } from "../../../src/simulation/runtime/overriding";
import { SNAPSHOT_MATCHES_LOG } from "../check-names";
import type { Mutant } from "./mutant";

export const configurationLeftOut: Mutant = {
  id: "configuration-left-out",
  bug: "A snapshot omits the configuration, so a restore uses the initial one.",
  source: "etcd-io/raft@e515a67, @bd3c759",
  caughtBy: [SNAPSHOT_MATCHES_LOG],
  ports: (countCall) => ({
    wrapSnapshots: (snapshots, node) =>
      overriding(snapshots, {
        write(cut, about) {
          const { founders } = node.running?.identity ?? {};
          if (founders === undefined) return snapshots.write(cut, about);
          countCall();
          const configuration = { index: logIndex(0), configuration: founders };
          return snapshots.write(cut, { ...about, configuration });
        },
      }),
  }),
};
