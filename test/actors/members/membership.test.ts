/** Which addresses a node dials, and when it reports that a member has joined or was removed. */
import { expect, test } from "bun:test";
import { Membership } from "../../../src/actors/members/membership";
import { Deadlines } from "../../../src/actors/runtime/deadlines";
import { FakeClock } from "../../support/fake-clock";

const member = (id: number, fields = {}) => ({
  id,
  peerAddress: `log ${id}`,
  diskId: "d",
  ...fields,
});
const configurationOf = (voters: number[], { learners = [], removed = [] } = {}) => ({
  voters: voters.map((id) => member(id)),
  learners,
  removed: removed.map((id) => ({ id })),
});

/** Node 1 of the voters 1, 2 and 3. */
function running(givenAddresses = new Map()) {
  const clock = new FakeClock();
  const calls: string[] = [];
  const context = { commitIndex: 0, configurations: [], peerAddress: "own" };
  const raft = { context, configuration: null };
  const membership = new Membership({
    ...{ id: 1, clock, deadlines: new Deadlines(clock), givenAddresses, raft },
    transport: {
      links: () => [],
      setPeers: (peers) => calls.push(`dial ${peers.map(({ address }) => address).join(", ")}`),
      disconnect: (id) => calls.push(`disconnect ${id}`),
    },
    onRemoved: () => calls.push("removed"),
  });
  /** Returns the calls that `work` causes. */
  const during = (work: () => void) => {
    work();
    return calls.splice(0);
  };
  const append = (configuration: object) =>
    during(() => {
      raft.configuration = configuration;
      context.configurations.push({ index: context.commitIndex + 1, configuration });
      membership.onChanged();
    });
  const commit = () =>
    during(() => {
      context.commitIndex++;
      membership.onChanged();
    });
  const hello = (nodeId: number, peerAddress: string | null, configuredAddress = null) =>
    during(() => membership.onPeerHello({ nodeId, peerAddress, configuredAddress }));
  const early = [...append(configurationOf([3, 2, 1])), ...commit(), ...hello(2, null)];
  expect(early).toEqual([]);
  const started = during(() => membership.onListening());
  return { append, calls, clock, commit, during, hello, membership, started };
}

test("an announced address overrides a given one, which overrides the log", () => {
  const { hello, started } = running(new Map([[2, "given 2"]]));
  expect(started).toEqual(["dial given 2, log 3"]);
  expect(hello(3, null, "configured 3")).toEqual([]);
  expect(hello(2, "announced 2")).toEqual(["dial announced 2, log 3"]);
  expect(hello(2, null)).toEqual(["dial given 2, log 3"]);
  expect(hello(3, "own")).toEqual(["dial given 2"]);
});

test("a node outside the configuration is dialed only while it is connected", () => {
  const { during, hello, membership } = running();
  hello(2, "announced 2");
  expect(hello(4, null, "configured 4")).toEqual(["dial announced 2, log 3, configured 4"]);
  expect(hello(4, "new 4", "configured 4")).toEqual(["dial announced 2, log 3, new 4"]);
  expect(during(() => membership.onInboundClosed(2))).toEqual([]);
  expect(during(() => membership.onInboundClosed(4))).toEqual(["dial announced 2, log 3"]);
});

test("a removal takes effect when it is committed, and the node's own is reported once", () => {
  const { append, commit, hello } = running();
  hello(3, "announced 3");
  expect(append(configurationOf([1, 2], { removed: [3] }))).toEqual([]);
  expect(commit()).toEqual(["dial log 2", "disconnect 3"]);
  expect(append(configurationOf([2], { removed: [3, 1] }))).toEqual(["disconnect 3"]);
  expect(commit()).toEqual(["disconnect 3", "disconnect 1", "removed"]);
  expect([...commit(), ...hello(2, "moved")]).toEqual([]);
});

test("a wait for a member ends once: when it has joined, at the timeout, or at the stop", () => {
  const { append, clock, commit, membership } = running();
  const ends: string[] = [];
  const wait = (id: number, timeoutMs = 1000) =>
    membership.whenJoined({ id, addedAt: 100 }, timeoutMs, (hasJoined) =>
      ends.push(`${id} ${hasJoined} at ${clock.nowMs()}`),
    );
  for (const id of [2, 4, 5, 6, 7]) wait(id, id === 7 ? 5000 : 1000);
  const learners = [
    member(4, { stays: true }),
    member(5),
    member(6, { stays: true, diskId: null }),
  ];
  for (const configuration of [configurationOf([1], { learners }), configurationOf([1, 5])]) {
    clock.advance(100);
    append(configuration);
    commit();
  }
  clock.advance(1000);
  membership.stop();
  wait(8);
  clock.advance(9000);
  expect(ends).toEqual([
    ...["2 true at 0", "4 true at 100", "5 true at 200"],
    ...["6 false at 1000", "7 false at 1200", "8 false at 1200"],
  ]);
});
