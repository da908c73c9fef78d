/** Checks the rules of leadership.ts against every combination of their conditions. */
import { expect, test } from "bun:test";
import {
  forgetHeard,
  hasHeardQuorum,
  sendTimeoutNow,
  transferOnRemoval,
} from "../../../src/machines/raft/leadership";
import { orderSuccessors, transferTarget } from "../../../src/machines/raft/policy/successors";
import { elect, MachineDriver } from "../machine-driver";
import { hardState, logOf, sends, timeoutNow, votersUpTo } from "./raft-fixtures";

const TERM = 4;
const LAST_INDEX = 4;

const leader = new MachineDriver({ hardState: hardState(3), log: logOf(1, 2, 3) });
for (const peer of [2, 3]) leader.meet(peer, { last: [3, 3] });
elect(leader);
const base = leader.context;

/** Returns the context of node 1, which leads three voters, with some members replaced. */
const changed = (context: object, leadership: object) => ({
  ...base,
  leadership: { ...base.leadership, ...leadership },
  ...context,
});

/** Returns every assignment of true and false to the names. */
const combinations = (...names: string[]): Record<string, boolean>[] =>
  Array.from({ length: 2 ** names.length }, (_, bits) =>
    Object.fromEntries(names.map((name, at) => [name, Boolean((bits >> at) & 1)])),
  );
const holdsAll = (facts: object) => Object.values(facts).every(Boolean);

function configurations(isMember: boolean) {
  const all = votersUpTo(3);
  const [own, ...others] = all.voters;
  const configuration = isMember ? all : { ...all, voters: others, removed: [own] };
  return [{ index: 0, configuration }];
}
const linksTo = (...ids: number[]) => new Map([...base.peers].filter(([id]) => ids.includes(id)));

test("a transfer sends and records TimeoutNow only if all of its conditions hold", () => {
  const names = ["leads", "hasTarget", "isMember", "isLinked", "isReplicated", "isCommitted"];
  for (const facts of combinations(...names)) {
    const context = changed(
      {
        ...(!facts.leads && { leadership: null }),
        configurations: configurations(facts.isMember),
        peers: facts.isLinked ? linksTo(2) : linksTo(3),
        commitIndex: facts.isCommitted ? LAST_INDEX : LAST_INDEX - 1,
      },
      {
        transferTo: facts.hasTarget ? 2 : null,
        matchIndex: new Map([
          [2, facts.isReplicated ? LAST_INDEX : LAST_INDEX - 1],
          [3, LAST_INDEX],
        ]),
      },
    );
    const sent = {
      context: { leadership: { ...context.leadership, hasSentTimeoutNow: true } },
      effects: [sends(2, timeoutNow(TERM))],
    };
    expect([facts, sendTimeoutNow(context)]).toEqual([facts, holdsAll(facts) ? sent : {}]);
  }
});

test("a leader hands over on removal only to a linked voter that has its whole log", () => {
  for (const facts of combinations("isRemoved", "isLinked", "isReplicated")) {
    const context = changed(
      { configurations: configurations(!facts.isRemoved), peers: linksTo(facts.isLinked ? 2 : 3) },
      { matchIndex: new Map([[2, facts.isReplicated ? LAST_INDEX : LAST_INDEX - 1]]) },
    );
    const expected = holdsAll(facts) ? { effects: [sends(2, timeoutNow(TERM))] } : {};
    expect([facts, transferOnRemoval(context)]).toEqual([facts, expected]);
  }
});

test("a target is linked, has acknowledged an entry, and is not receiving a snapshot", () => {
  for (const facts of combinations("leads", "isLinked", "hasMatched", "needsNoSnapshot")) {
    const context = changed(
      { ...(!facts.leads && { leadership: null }), peers: linksTo(facts.isLinked ? 2 : 3) },
      {
        matchIndex: new Map([[2, Number(facts.hasMatched)]]),
        progress: new Map([[2, { transfer: facts.needsNoSnapshot ? null : {} }]]),
      },
    );
    const target = holdsAll(facts) ? 2 : null;
    const chosen = [null, 2, 3].map((requested) => transferTarget(context, requested));
    expect([facts, chosen]).toEqual([facts, [target, target, null]]);
  }
});

test.each([
  [[], [3, 4], [3, 2]],
  [[], [4, 3], [2, 3]],
  [[3], [3, 4], [2, 3]],
  [[2], [4, 3], [3, 2]],
  [
    [2, 3],
    [3, 4],
    [3, 2],
  ],
])("with full disks %j and logs up to %j, the targets are %j", (full, [second, third], order) => {
  const matchIndex = new Map([
    [2, second],
    [3, third],
  ]);
  expect(orderSuccessors(changed({ fullDisks: new Set(full) }, { matchIndex }))).toEqual(order);
});

test("a leader counts itself and the peers that replied since the last check", () => {
  const hearing = (ids: number[]) => changed({}, { responded: new Set(ids) });
  expect([[], [2], [2, 3]].map((ids) => hasHeardQuorum(hearing(ids)))).toEqual([false, true, true]);
  const { leadership } = forgetHeard(hearing([2])).context;
  expect([leadership.responded, leadership.respondedBefore]).toEqual([new Set(), new Set([2])]);
});
