import { expect, test } from "bun:test";
import { flowsBetween } from "../../../../src/ui/dashboard/view/links";
import { liveOf, peerOf } from "../samples";

const look = (ms: number, sent: Readonly<Record<string, number>>) =>
  liveOf(1, { monotonic_ms: ms, peers: [peerOf(2, sent)] });

test("computes message rates from the growth of the counters", () => {
  const before = look(1_000, { AppendEntries: 10, answer: 1, bytes: 100 });
  const after = look(1_500, { AppendEntries: 15, answer: 3, bytes: 300 });
  expect(flowsBetween(before, after)).toEqual([
    { from: 1, to: 2, kind: "append", perSecond: 14, bytesPerSecond: 400 },
  ]);
});

test("shows a link as carrying votes even if heartbeats outnumber them", () => {
  const before = look(0, { AppendEntries: 1 });
  const after = look(1_000, { AppendEntries: 100, RequestVoteReply: 1 });
  expect(flowsBetween(before, after)[0]?.kind).toBe("votes");
});

test("counts from zero for a new peer and after a restart", () => {
  expect(
    flowsBetween(liveOf(1, { monotonic_ms: 0 }), look(1_000, { PreVote: 2 }))[0],
  ).toMatchObject({
    kind: "votes",
    perSecond: 2,
  });
  const afterRestart = flowsBetween(
    look(0, { AppendEntries: 900 }),
    look(1_000, { AppendEntries: 3 }),
  );
  expect(afterRestart[0]?.perSecond).toBe(3);
});

test("computes no rates from two frames with the same timestamp", () => {
  expect(flowsBetween(look(5, {}), look(5, { PreVote: 1 }))).toEqual([]);
});

test("a link without messages is quiet", () => {
  expect(flowsBetween(look(0, {}), look(500, {}))[0]).toMatchObject({
    kind: "quiet",
    perSecond: 0,
  });
});
