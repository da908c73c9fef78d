import { receiveReply } from "../../../src/machines/raft/leader";
import type { Simulation } from "../../../src/simulation/cluster/simulation";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import { LOG_ORDER } from "../check-names";
import { type Mutant, ruleOn } from "./mutant";

export const oldRoundsConfirm: Mutant = {
  id: "old-rounds-confirm",
  bug: "An answer to an old heartbeat confirms a read that came after it.",
  source: "etcd-io/etcd#20418, etcd-io/raft#397",
  caughtBy: [LOG_ORDER],
  actions: {
    receiveReply: ruleOn(["AppendEntriesReply"], (context, event) => {
      const round = context.leadership?.round ?? 0;
      return receiveReply(context, { ...event, message: { ...event.message, round } });
    }),
  },
  // The old leader receives only replies to heartbeats from before it was deposed.
  script: {
    seedsMax: 40,
    play({ kit, run, read }) {
      const old = kit.leader();
      kit.run(1000);
      for (const { id } of kit.others(old)) run.cluster.network.clog(id, old.id, CLOG_MS);
      kit.run(run.scenario.setup.timing.heartbeatIntervalMs);
      for (const { id } of kit.others(old)) kit.cut(old, id);
      run.cluster.runUntil(() => hasRival(kit, old), CLOG_MS);
      read(old);
      kit.run(1000);
    },
  },
};

/** Longer than an election takes, and not so long that the old leader has given up. Units: ms. */
const CLOG_MS = 180;

const hasRival = (kit: Simulation, old: SimulatedNode): boolean =>
  kit.others(old).some(({ running }) => {
    const context = inspect(running)?.context;
    return !!context?.leadership && context.commitIndex >= context.leadership.firstIndex;
  });
