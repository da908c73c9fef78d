/** Faults under which heartbeats succeed and nothing commits, and bugs in the reaction to them. */
import { ProgressMonitor } from "../../../src/actors/health/progress-monitor";
import { RaftActor } from "../../../src/actors/raft/raft.actor";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import { STALLS } from "../check-names";
import { type Mutant, replace } from "./mutant";
import type { Script, Stage } from "./script";

/** By then every node reports a stall, and the leader has not stepped down yet. Units: ms. */
const REPORTED_MS = 5800;
/** The time from there until the leader must have stepped down. */
const STEP_DOWN_MS = 1000;
const ELECTION_MS = 1000;

const isReady = ({ running }: SimulatedNode): boolean =>
  running?.actor.handle.status.notReadyReason() === null;

/** Makes a follower ignore the entries of one leader. It still responds to the heartbeats. */
export function loseEntries(leader: SimulatedNode, follower: SimulatedNode): void {
  const raft = inspect(follower)?.raft;
  if (raft === undefined) throw new Error("the follower is down");
  const step = raft.step.bind(raft);
  raft.step = (event) => {
    if (event.type !== "received" || event.from !== leader.id) return step(event);
    const { message } = event;
    step(
      message.type === "AppendEntries" ? { ...event, message: { ...message, entries: [] } } : event,
    );
  };
}

/** Stalls one write. No node may stay ready, and the leader must step down. Returns that leader. */
function stall({ demand, kit }: Stage, fault: (leader: SimulatedNode) => void): SimulatedNode {
  const leader = kit.leader();
  kit.run(2000);
  fault(leader);
  kit.set("key", "stalled", { on: leader, timeoutMs: 100 });
  demand(STALLS, () => !kit.nodes.some(isReady), REPORTED_MS);
  demand(STALLS, () => kit.cluster.leader() !== leader, REPORTED_MS / 4 + STEP_DOWN_MS);
  return leader;
}

/** The next leader must be another node, although the stalled one has the longest log. */
function demandSuccessor({ demand, kit, run }: Stage, stalled: SimulatedNode): void {
  if (kit.leader() === stalled) run.cluster.violate(STALLS, "the stalled leader is elected again");
  const written = kit.set("key", "written");
  demand(STALLS, () => written.isAnswered && !written.error, ELECTION_MS);
  demand(STALLS, () => kit.others(stalled).every(isReady), ELECTION_MS);
}

export const undeliverableEntry: Script = {
  seedsMax: 10,
  play(stage) {
    const stalled = stall(stage, (leader) => {
      for (const follower of stage.kit.others(leader)) loseEntries(leader, follower);
    });
    demandSuccessor(stage, stalled);
  },
};

export const stuckApply: Script = {
  seedsMax: 1,
  play(stage) {
    const stalled = stall(stage, (leader) => {
      Object.assign(inspect(leader)?.applier ?? {}, { applyThrough() {} });
    });
    demandSuccessor(stage, stalled);
  },
};

export const hungFollowerDisks: Script = {
  seedsMax: 1,
  play(stage) {
    stall(stage, (leader) => {
      for (const { disk } of stage.kit.others(leader)) disk.syncDelayMs = () => null;
    });
  },
};

/** Each write takes longer than many election timeouts, but they all commit. */
export const slowFollowerDisks: Script = {
  seedsMax: 1,
  play({ demand, kit }) {
    const leader = kit.leader();
    kit.run(2000);
    const term = inspect(leader)?.context.currentTerm;
    for (const { disk } of kit.others(leader)) disk.syncDelayMs = () => 4000;
    for (let count = 0; count < 3; count++) {
      const written = kit.set("key", `slow ${count}`, { on: leader, timeoutMs: 10_000 });
      demand(STALLS, () => written.isAnswered && !written.error, 5000);
    }
    demand(STALLS, () => inspect(leader)?.context.currentTerm === term, 0);
  },
};

/** Keeps every leader from stepping down over a stall. */
export const ignoreStalls: NonNullable<Mutant["patches"]> = (countCall) => [
  replace<RaftActor["step"]>(
    RaftActor.prototype,
    "step",
    (step) =>
      function (this: RaftActor, event) {
        if (event.type === "progress.stalled") countCall();
        else step.call(this, event);
      },
  ),
];

export const stallMutants: readonly Mutant[] = [
  {
    id: "stalled-leader-stays",
    bug: "A leader keeps its role as long as heartbeats succeed, although nothing commits.",
    source: "ours: one entry that fitted no frame stopped all writes",
    caughtBy: [STALLS],
    patches: ignoreStalls,
    script: hungFollowerDisks,
  },
  {
    id: "stall-report-ignored",
    bug: "Followers ignore the leader's report of a stall, and stay ready.",
    source: "ours: a follower cannot see an entry that it never receives",
    caughtBy: [STALLS],
    patches: (countCall) => [replace(ProgressMonitor.prototype, "onLeaderStall", () => countCall)],
    script: undeliverableEntry,
  },
];
