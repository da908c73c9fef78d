import { raftKinds } from "../../../src/codec/messages";
import { NO_UNEXPECTED_STOP, PROGRESS } from "../check-names";
import type { Mutant } from "./mutant";
import type { Script } from "./script";

/**
 * A founder starts late, and leads before its disk is bound. It begins a transfer before its first
 * commit, and its TimeoutNow is lost.
 */
const failedTransfer: Script = {
  setup: { timing: { electionTimeoutMs: 500, heartbeatIntervalMs: 100 } },
  seedsMax: 1,
  play({ demand, kit }) {
    const { network } = kit.cluster;
    const late = kit.node(3);
    kit.kill(late);
    const first = kit.leader();
    const [target] = kit.others(first, late);
    if (target === undefined) throw new Error("three nodes");
    // Slow syncs keep the entry that binds the other two disks from committing.
    for (const node of [target, late]) node.disk.syncDelayMs = () => 900;
    kit.boot(late);
    kit.until(() => late.witness.lastIndex > 0, 800);
    kit.pause(first);
    for (const node of [target, late]) node.disk.syncDelayMs = () => 1;
    kit.cluster.observe({
      onAppended(node) {
        if (node === late) late.disk.syncDelayMs = () => 100;
      },
      onSent(_, { kind }) {
        if (kind === raftKinds.TimeoutNow) network.cut(late.host, target.host);
      },
    });
    if (kit.leader({ except: [first] }) !== late) throw new Error("the late founder must lead");
    kit.run(20);
    kit.transfer(target, { on: late });
    kit.run(510);
    if (!network.isCut(late.host, target.host)) throw new Error("TimeoutNow must be lost");
    kit.heal();
    kit.run(2000);
    // The first leader stays frozen, so there is a quorum only if this one binds its own disk.
    kit.set("key", "written", { on: late });
    demand(PROGRESS, () => kit.textAt(late, "key") === "written", 5000);
  },
};

export const unboundLeaderCampaigns: Mutant = {
  id: "unbound-leader-campaigns",
  bug: "A leader whose disk is not bound campaigns after a failed transfer.",
  source: "Balsa 0.9.0",
  caughtBy: [NO_UNEXPECTED_STOP],
  stopsWith: "only a voter that counts can lead",
  guards: {
    preemptsTransferTarget: ({ context }) => context.leadership?.hasSentTimeoutNow === true,
  },
  script: failedTransfer,
};
