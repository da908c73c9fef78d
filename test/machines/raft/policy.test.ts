/** The pure functions that decide when a node campaigns, and which node leads. */
import { describe, expect, test } from "bun:test";
import { advanceCatchUp } from "../../../src/machines/raft/membership";
import {
  awaitsSlowSuccessor,
  planTransfer,
  priorityWaitMs,
} from "../../../src/machines/raft/policy/automatic-transfer";
import {
  electionDelay,
  yieldsFailoverTurn,
} from "../../../src/machines/raft/policy/election-delay";
import { orderSuccessors } from "../../../src/machines/raft/policy/successors";
import { campaign, elect, MachineDriver } from "../machine-driver";
import { hardState, logOf } from "./raft-fixtures";

const start = () => new MachineDriver({ hardState: hardState(3), log: logOf(1, 2, 3) });

describe("the election delay, with a timeout of 1 s and a draw of one half", () => {
  test.each([
    ["is drawn from [t, 2t)", "election", {}, 1500],
    ["excludes the lease that has elapsed", "election", { leaderId: 2 }, 500],
    ["is t longer with a full disk", "election", { fullDisks: new Set([1]) }, 2500],
    ["includes the penalty of a stalled leader", "election", { electionPenaltyMs: 4000 }, 5500],
    ["does not grow in the first term without a commit", "election", { currentTerm: 4 }, 1500],
    ["doubles with each further term", "election", { currentTerm: 6 }, 6000],
    ["grows to 8 times its length at most", "election", { currentTerm: 60 }, 12_000],
    ["grows to 64 times after a slow vote", "election", { currentTerm: 60, slowVoteTerm: 4 }, 96e3],
    ["ignores a slow vote before a commit", "election", { currentTerm: 60, slowVoteTerm: 3 }, 12e3],
    ["does not grow for a pre-vote", "preVote", { currentTerm: 60 }, 1500],
    ["is short in the rounds of a failover", "preVote", { timeoutDivisor: 16 }, 94],
    ["gives the lowest id the first turn in a failover", "failover", { leaderId: 2 }, 8],
    ["is t longer with a full disk in a failover", "failover", { fullDisks: new Set([1]) }, 1008],
    ["gives the next id the next turn", "failover", { id: 3, leaderId: 2 }, 71],
  ])("%s", (_, wait, changes, ms) => {
    for (const priority of [1, 100]) {
      expect(electionDelay({ ...start().context, ...changes, priority }, wait, 0.5)).toBe(ms);
    }
  });
});

test.each([
  ["yields to a lower id", {}, {}, true],
  ["yields whatever its priority", { priority: 100 }, {}, true],
  ["does not yield to a higher id", { id: 1 }, {}, false],
  ["does not yield to a shorter log", {}, { lastLogIndex: 2, lastLogTerm: 2 }, false],
  ["does not yield to an outdated term", {}, { term: 3 }, false],
  ["does not yield once its timeouts are normal", { timeoutDivisor: 1 }, {}, false],
])("a pre-candidate in a failover %s", (_, own, request, yields) => {
  const initial = start().context;
  const context = { ...initial, id: 3, timeoutDivisor: 8, ...own };
  const candidacy = { lastLogIndex: 3, lastLogTerm: 3, voterDisk: initial.diskId };
  const message = { term: 4, ...candidacy, ...request };
  expect(yieldsFailoverTurn(context, { sender: { from: 2 }, message })).toBe(yields);
});

test("a candidate whose own vote never syncs extends its campaign by 24 timeouts at most", () => {
  const node = start();
  campaign(node);
  node.elapse(60_000);
  node.persisted(4, 1);
  expect(node.elapse(23_000).state).toBe("candidate");
  expect(node.elapse(5000).state).toBe("preCandidate");
});

test("a vote counts as slow once an election no longer fits into 8 timeouts", () => {
  const node = start();
  campaign(node);
  node.elapse(2000);
  expect(node.context.slowVoteTerm).toBe(0);
  node.elapse(3000);
  expect(node.context.slowVoteTerm).toBe(4);
});

/** Node 1 leads with the default priority. By default, its peers have kept up for 100 rounds. */
function leading(second = {}, third = {}, { isReplaying = false, ...own } = {}) {
  const node = start();
  for (const peer of [2, 3]) node.meet(peer, { last: [3, 3] });
  elect(node);
  const peers = [second, third].map((facts, at) => ({ id: at + 2, match: 4, ...facts }));
  const byId = (select) => new Map(peers.map((peer) => [peer.id, select(peer)]));
  const idsOf = (test) => new Set(peers.filter(test).map(({ id }) => id));
  return {
    ...node.context,
    peers: byId(({ isStopping, priority }) => ({ isStopping, priority })),
    fullDisks: idsOf(({ isFull }) => isFull),
    leadership: {
      ...node.context.leadership,
      matchIndex: byId(({ match }) => match),
      replaying: new Set([...idsOf((peer) => peer.isReplaying), ...(isReplaying ? [1] : [])]),
      respondedBefore: idsOf(({ isSilent }) => !isSilent),
      catchUp: byId(({ rounds = 100 }) => ({ target: 4, checks: 0, roundsKeptUp: rounds })),
    },
    ...own,
  };
}

const LAGS = { match: 3, rounds: 0 };

describe("the order of successors", () => {
  test.each([
    ["free space before having caught up", { isFull: true }, LAGS],
    ["having caught up before priority", { ...LAGS, priority: 90 }, {}],
    ["recent replies before priority", { isSilent: true, priority: 90 }, {}],
    ["having caught up before the end of a replay", LAGS, { isReplaying: true }],
    ["the end of a replay before priority", { isReplaying: true, priority: 90 }, {}],
    ["priority before the length of the log", {}, { match: 3, priority: 51 }],
    ["an earlier release at the default priority", { priority: 49 }, { priority: undefined }],
    ["the longer log among equals", { match: 3 }, {}],
  ])("puts %s", (_, second, third) => {
    expect(orderSuccessors(leading(second, third))).toEqual([3, 2]);
    expect(orderSuccessors(leading(third, second))).toEqual([2, 3]);
  });

  test("keeps voters that are replaying, so that a stopping leader has a successor", () => {
    expect(orderSuccessors(leading({ isReplaying: true }, { isReplaying: true }))).toEqual([2, 3]);
  });

  test("omits a voter that is about to stop", () => {
    expect(orderSuccessors(leading({ isStopping: true, priority: 90 }))).toEqual([3]);
  });
});

describe("a healthy leader", () => {
  test.each([
    ["equal priorities", { priority: 50 }],
    ["a higher priority before the wait is over", { priority: 80, rounds: 19 }],
    ["a higher priority on a full disk", { priority: 80, isFull: true }],
    ["a higher priority that is replaying", { priority: 80, isReplaying: true }],
  ])("does not transfer for %s", (_, second) => {
    expect(planTransfer(leading(second))).toBeNull();
  });

  test("restarts the wait of a voter that is late for one round", () => {
    const planAfterCheck = (match) => {
      const context = leading({ priority: 80, match });
      context.leadership.responded = new Set([2, 3]);
      return planTransfer({ ...context, ...advanceCatchUp(context).context });
    };
    expect([planAfterCheck(4), planAfterCheck(3)]).toEqual([{ to: 2, cause: "priority" }, null]);
  });

  test("transfers to the best voter whose wait is over", () => {
    const plan = (rounds) => planTransfer(leading({ priority: 60 }, { priority: 80, rounds }));
    expect([plan(19), plan(20)]).toEqual([2, 3].map((to) => ({ to, cause: "priority" })));
  });

  test.each([
    [100, [10, 20, 40, 600]],
    [1000, [20, 40, 80, 600]],
    [60_000, [1200, 1200, 1200, 1200]],
  ])("with a timeout of %i ms waits %j s after 0, 1, 2 and many attempts", (ms, seconds) => {
    const timing = { electionTimeoutMs: ms };
    const waitMs = (count) =>
      priorityWaitMs({ timing, priorityAttempts: new Map([[2, count]]) }, 2);
    expect([0, 1, 2, 2000].map((count) => waitMs(count) / 1000)).toEqual(seconds);
  });
});

describe("a leader that is replaying", () => {
  const plan = (third, own = {}) =>
    planTransfer(leading({ isReplaying: true }, third, { isReplaying: true, ...own }));

  test("transfers to a ready voter of any priority, without a wait", () => {
    expect(plan({ priority: 1, rounds: 0 })).toEqual({ to: 3, cause: "replaying" });
  });

  test.each([
    ["is replaying too", { isReplaying: true }],
    ["would return the leadership because its disk is full", { isFull: true }],
    ["is silent", { isSilent: true }],
    ["is about to stop", { isStopping: true }],
  ])("stays if the last voter %s", (_, third) => {
    expect(plan(third)).toBeNull();
  });

  test("transfers to a slow voter that is never quite up to date", () => {
    expect(plan(LAGS)).toEqual({ to: 3, cause: "replaying" });
  });

  test.each([
    ["waits for a slow target", true, { isReplaying: true }, LAGS, {}],
    ["gives up if another voter has caught up first", false, {}, LAGS, {}],
    ["waits for a target that syncs its vote", true, {}, { isSilent: true }, { isSent: true }],
    ["gives up a target that stays silent", false, {}, LAGS, { isSent: true, checks: 10 }],
    ["waits longer for the only ready voter", true, { isReplaying: true }, LAGS, { checks: 10 }],
    ["gives up if the target stops", false, LAGS, { isStopping: true }, { isSent: true }],
    ["gives up if the target replays", false, LAGS, { isReplaying: true }, {}],
    ["gives up once its own replay has ended", false, LAGS, LAGS, { isReplaying: false }],
    ["gives up a requested transfer", false, LAGS, LAGS, { cause: "requested" }],
  ])("at the timeout %s", (_, waits, second, third, facts) => {
    const { cause = "replaying", checks = 1, isReplaying = true, isSent = false } = facts;
    const context = leading(second, third, { isReplaying, lastTransfer: { to: 3, cause, checks } });
    context.leadership.hasSentTimeoutNow = isSent;
    expect(awaitsSlowSuccessor(context)).toBe(waits);
  });

  test("still leaves a hung disk if all voters are replaying", () => {
    expect(plan({ isReplaying: true }, { isDiskHung: true })?.cause).toBe("disk_hung");
  });
});

test("a leader whose disk hangs transfers to any priority, if the others are a majority", () => {
  const plan = (third) => planTransfer(leading({ priority: 1 }, third, { isDiskHung: true }));
  expect(plan({ priority: 2 })).toEqual({ to: 3, cause: "disk_hung" });
  expect(plan({ isSilent: true })).toBeNull();
});
