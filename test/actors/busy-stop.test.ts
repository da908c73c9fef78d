/** Stops a node in each role, at each stage of requests of every kind. Nothing may remain. */
import { expect, test } from "bun:test";
import { setTxn } from "../../src/model/single-key";
import { simulate } from "../../src/simulation";
import { trusted } from "../../src/simulation/cluster/pending-request";
import { inspect } from "../support/inspect";

const command = (op: string, fields: object) => ({
  kind: op,
  command: { op, idempotencyKey: null, ...fields },
});
const write = (key: string, ttlMs?: number) =>
  command("txn", setTxn(key, { kind: "text", text: "" }, undefined, 0, ttlMs));
const read = (kind: string, fields: object) =>
  ["linearizable", "stale"].map((consistency) => ({ kind, consistency, ...fields }));

const REQUESTS = [
  write("key"),
  command("grant", { lease: 0, ttlMs: 5000 }),
  command("renew", { leases: [1] }),
  ...read("range", { key: "", end: "" }),
  ...read("leases", { after: 0, limit: 1 }),
  { kind: "catchUp" },
  { kind: "clusterStatus" },
  { kind: "snapshot" },
  { kind: "awaitMember", id: 6, addedAt: 1_000_000 },
  { kind: "changeMembers", change: { kind: "promote", id: 6 } },
  { kind: "transferLeadership", to: 6 },
];

/** Replaces the timers of `clock`, and returns the set of those that are pending. */
function trackTimers(clock): Set<unknown> {
  const timers = new Set();
  const { clearTimeout, setTimeout } = clock;
  clock.setTimeout = (fire: () => void, delayMs: number) => {
    const timer = setTimeout.call(clock, () => timers.delete(timer) && fire(), delayMs);
    timers.add(timer);
    return timer;
  };
  clock.clearTimeout = (timer: unknown) => {
    timers.delete(timer);
    clearTimeout.call(clock, timer);
  };
  return timers;
}

const CASES = ["leader", "follower", "cut-off leader", "node without a leader"].flatMap((role) =>
  [null, 0, 2].map((delayMs) => [role, delayMs]),
);

test.each(CASES)("a %s that stops %p ms after its requests ends them all", (role, delayMs) => {
  const timersOf = new Map();
  const changeActor = (actor) => timersOf.set(actor, trackTimers(inspect(actor).clock));
  const sim = simulate({ seed: 1, nodes: 3, changeActor });
  sim.set("key", "value").wait();
  const node =
    role.endsWith("leader") && !role.includes("without")
      ? sim.leader()
      : sim.others(sim.leader())[0];
  const { actor } = node.running;
  const { handle } = actor;
  const watchEvents: string[] = [];
  const sink = ({ kind, reason }) => watchEvents.push(reason ?? kind) > 0;
  const watch = (done) =>
    handle.watch({ spans: [{ key: "", end: "" }], from: null }, 9000, sink, done);
  watch(() => {});
  handle.execute(write("expiring", 200), trusted(1000), () => {});
  handle.execute(REQUESTS[2], trusted(1000), () => {});
  sim.run(50);
  if (role !== "leader" && role !== "follower") sim.isolate(node);
  if (role === "node without a leader") sim.run(2000);

  const starts = [
    ...REQUESTS.map((request) => (done) => handle.execute(request, trusted(9000), done)),
    (done) => handle.admit(2 ** 20, 9000, { holder: 0 }, {}, done),
    watch,
  ];
  const submitAll = () =>
    starts.map((start) => {
      const responses = [];
      start((response) => responses.push(response));
      return responses;
    });
  const before = submitAll();
  if (delayMs !== null) sim.run(delayMs);
  void actor.stop();
  expect(before.map(({ length }) => length)).toEqual(starts.map(() => 1));
  const after = submitAll();
  expect(after.map(([response]) => response?.code ?? "ok")).toEqual([
    ...Array(8).fill("shutting_down"),
    ...["ok", "shutting_down", "ok"],
    ...Array(4).fill("shutting_down"),
  ]);
  expect(watchEvents.at(-1)).toBe("shutting_down");
  // The snapshotter's last timer is left to fire.
  sim.run(10);
  expect(timersOf.get(actor).size).toBe(0);
  sim.run(100);
  expect([...before, ...after].filter(({ length }) => length !== 1)).toEqual([]);
});
