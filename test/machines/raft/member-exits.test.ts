/** Automatic membership changes stop while a leader is removed or transfers leadership. */
import { expect, test } from "bun:test";
import { nodeId } from "../../../src/model/types";
import { timing } from "../machine-driver";
import {
  check,
  leaderOf,
  learner,
  removing,
  requestChange,
  three,
  withLearner,
} from "./member-fixtures";
import { accepted, sends, timeoutNow, votersUpTo } from "./raft-fixtures";

test("a removed leader makes no automatic changes and transfers leadership", () => {
  const node = leaderOf({ ...three, learners: [learner(4, { bound: false })] });
  node.meet(2);
  requestChange(node, removing(1), [1, 2, 3]);
  node.meet(4); // Not bound yet, because a change is pending.
  node.written(2);
  node.receive(2, accepted({ term: 1, match: 2 }));
  const { effects } = node.receive(3, accepted({ term: 1, match: 2 }));
  expect(effects).toContainEqual(sends(2, timeoutNow(1)));
});

test("a removed leader does not update a member's address", () => {
  const node = leaderOf(three);
  node.meet(2);
  requestChange(node, removing(1), [1, 2, 3]);
  node.meet(3, { address: "new:1" });
  node.written(2);
  node.receive(2, accepted({ term: 1, match: 2 }));
  const { effects } = node.receive(3, accepted({ term: 1, match: 2 }));
  expect(effects).toContainEqual(sends(2, timeoutNow(1)));
});

test("no removal, forced or not, leaves too few bound voters to bind another", () => {
  const voters = votersUpTo(3, (id) => id !== 3);
  const node = leaderOf(voters);
  expect(requestChange(node, removing(2, true), [1]).effects[0]?.type).toBe("declineChange");
  expect(requestChange(node, removing(2), [1, 3]).effects[0]?.type).toBe("declineChange");
});

test("a leader makes no automatic changes during a transfer", () => {
  const node = leaderOf(withLearner);
  node.meet(2);
  node.meet(3);
  node.meet(4);
  check(node, { 2: 1, 3: 1, 4: 1 });
  node.receive(2, accepted({ term: 1, match: 1 }));
  node.receive(3, accepted({ term: 1, match: 1 }));
  node.receive(4, accepted({ term: 1, match: 1 }));
  node.elapse(timing.electionTimeoutMs - 1);
  const { effects } = node.hear({ type: "transfer.requested", to: nodeId(2) });
  expect(effects).toContainEqual(sends(2, timeoutNow(1)));
  node.receive(2, accepted({ term: 1, match: 1 }));
  node.receive(3, accepted({ term: 1, match: 1 }));
  node.receive(4, accepted({ term: 1, match: 1 }));
  node.elapse(1);
  expect(node.context.log.lastIndex as number).toBe(1);
});

test("a leader removed during a transfer sends TimeoutNow to only one voter", () => {
  const node = leaderOf(votersUpTo(4));
  for (const peer of [2, 3, 4]) node.meet(peer);
  requestChange(node, removing(1));
  node.hear({ type: "transfer.requested", to: nodeId(3) });
  node.written(2);
  node.receive(2, accepted({ term: 1, match: 2 }));
  const { effects } = node.receive(3, accepted({ term: 1, match: 2 }));
  const notified = effects.flatMap((e) =>
    e.type === "send" && e.message.type === "TimeoutNow" ? [Number(e.to)] : [],
  );
  expect(notified).toHaveLength(1);
});
