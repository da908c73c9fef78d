/** A node calls each hook on every module that has it: once, and in the documented order. */
import { beforeAll, expect, test } from "bun:test";
import { HELD_BYTES_MAX } from "../../../src/machines/raft/snapshots";
import { simulate } from "../../../src/simulation";
import { inspect } from "../../support/inspect";

const HOOKS = [
  ...["start", "stop", "onEntryApplied", "onInstalled", "onApplied"],
  ...["onRoleChanged", "onPeerHello", "onPeerLost"],
];
/** The modules that are called before all others, in order. */
const FIRST = {
  onEntryApplied: ["comparison", "revisionTimes", "proposals", "watches"],
  onInstalled: ["snapshotter", "revisionTimes", "applier", "watches"],
};

/** Records the calls that reach the hooks of a node's modules. */
function observe(actor) {
  const parts = Object.entries(actor.parts);
  const nameOf = (module) =>
    parts.find(([, part]) => part === module)?.[0] ?? module.constructor.name;
  const hooks = HOOKS.map((hook) => {
    const modules = actor.parts.modules.filter((module) => hook in module);
    const calls = [];
    for (const module of modules) {
      const original = module[hook].bind(module);
      let depth = 0;
      module[hook] = (...args) => {
        if (depth++ === 0) calls.push({ name: nameOf(module), args });
        original(...args);
        depth--;
      };
    }
    return [hook, { names: modules.map(nameOf), calls }];
  });
  return Object.fromEntries(hooks);
}

let seen: ReturnType<typeof observe>;
let parts: Record<string, object>;

// A follower applies entries, loses its peers, installs a snapshot and stops.
beforeAll(() => {
  const observed = new Map();
  const changeActor = (actor) => observed.set(actor, observe(actor));
  const sim = simulate({ seed: 1, nodes: 3, snapshotEntries: 1e6, changeActor });
  sim.set("key", "value").wait();
  sim.until(() => sim.isAgreed);
  const leader = sim.leader();
  const [follower, other] = sim.others(leader);
  const { actor } = follower.running;
  sim.kill(other);
  sim.run(100);
  sim.boot(other);
  sim.isolate(follower);
  // More than the leader retains for a follower that has replied recently.
  const large = "v".repeat(HELD_BYTES_MAX / 8);
  while (inspect(leader).context.log.baseIndex <= inspect(follower).context.log.lastIndex + 10) {
    for (let count = 0; count < 10; count++) sim.set("key", large, { on: leader }).wait();
    sim.takeSnapshot(leader).wait();
  }
  sim.heal();
  sim.until(() => sim.isAgreed);
  sim.cluster.act(() => void actor.stop());
  seen = observed.get(actor);
  parts = actor.parts;
});

test("every part that has a hook is in the list of modules, once", () => {
  // The node itself starts and stops its transport.
  const { modules, transport: _, ...others } = parts;
  const unlisted = Object.entries(others)
    .filter(([, part]) => part instanceof Object && HOOKS.some((hook) => hook in part))
    .filter(([, part]) => !modules.includes(part));
  expect(unlisted.map(([name]) => name)).toEqual([]);
  expect(new Set(modules).size).toBe(modules.length);
});

test.each(HOOKS)("each event reaches %s of every module in order, with equal arguments", (hook) => {
  const { calls, names } = seen[hook];
  const order = [...new Set([...(FIRST[hook] ?? []), ...names])];
  if (hook === "stop") order.reverse();
  const events = calls.length / order.length;
  expect(events).toBeGreaterThanOrEqual(1);
  expect(calls.map(({ name }) => name)).toEqual(Array(Math.ceil(events)).fill(order).flat());
  const isSame = ({ args }, at) =>
    calls[at - (at % order.length)].args.every((arg, index) => arg === args[index]);
  expect(calls.every(isSame)).toBe(true);
});

test("the modules that depend on single entries also learn of an installed snapshot", () => {
  expect(seen.onEntryApplied.names.toSorted()).toEqual(
    [...FIRST.onEntryApplied, "grace", "queueNames", "queueWaiters"].toSorted(),
  );
  expect(seen.onInstalled.names).toEqual(expect.arrayContaining(seen.onEntryApplied.names));
});
