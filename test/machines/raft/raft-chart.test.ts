/** Checks the Raft charts for mistakes and omissions that XState does not report. */
import { describe, expect, test } from "bun:test";
import { type AnyStateMachine, and, createMachine, not } from "xstate";
import { raftMachine } from "../../../src/machines/raft/raft.machine";
import { snapshotterMachine } from "../../../src/machines/snapshots/snapshotter.machine";
import { eventsOf, statesOf, unhandledEvents, unknownNames } from "../chart/chart";
import { unknownActors, unknownGuardsWithin, unusedNames } from "../chart/chart-names";

const charts: readonly (readonly [string, AnyStateMachine])[] = [
  ["raft", raftMachine],
  ["compaction", snapshotterMachine],
];

describe.each(charts)("the %s chart", (_, machine) => {
  test("references only implemented actions and guards", () => {
    expect(unknownNames(machine)).toEqual([]);
    expect(unknownGuardsWithin(machine)).toEqual([]);
    expect(unknownActors(machine)).toEqual([]);
  });
  test("has no unused implementation", () => expect(unusedNames(machine)).toEqual([]));
  test("handles every event in every state", () => {
    expect(unhandledEvents(machine)).toEqual([]);
  });
});

describe("the Raft chart", () => {
  test("handles every message in each role, not only at the root", () => {
    const messages = eventsOf(raftMachine).filter((event) => /^[A-Z]/.test(event));
    expect(messages).toHaveLength(9);
    for (const role of Object.values(raftMachine.root.states)) {
      for (const message of messages) {
        expect(`${role.key}: ${Object.keys(role.config.on ?? {}).includes(message)}`).toBe(
          `${role.key}: true`,
        );
      }
    }
  });

  test("uses only named delays", () => {
    const delays = [...statesOf(raftMachine.root)].flatMap((node) =>
      Object.keys(node.config.after ?? {}),
    );
    expect(new Set(delays)).toEqual(new Set(Object.keys(raftMachine.implementations.delays)));
  });
});

/** Contains one of each mistake that only these checks find. */
const careless = createMachine(
  {
    id: "careless",
    initial: "first",
    states: { first: { on: { go: { guard: "isBoth", actions: "used" }, stop: {} } } },
  },
  {
    actions: { used: () => {}, unused: () => {} },
    guards: {
      isBoth: and(["isThere", not("isMissing")]),
      isThere: () => true,
      isUnasked: () => true,
    },
    delays: { never: 1 },
  },
);

describe("the name checker", () => {
  test("finds unused names, counting the operands of composed guards as used", () => {
    expect(unusedNames(careless)).toEqual(["action unused", "guard isUnasked", "delay never"]);
  });
  test("finds an unknown name inside a composed guard", () => {
    expect(unknownGuardsWithin(careless)).toEqual(["isBoth: unknown guard isMissing"]);
  });
  test("finds an unknown invoked actor", () => {
    const lonely = createMachine({ id: "lonely", invoke: { id: "friend", src: "imagined" } });
    expect(unknownActors(lonely)).toEqual(["lonely: friend is an unknown imagined"]);
  });
  test("need not check targets, because XState throws on an unknown one", () => {
    expect(() =>
      createMachine({ initial: "here", states: { here: { on: { go: "nowhere" } } } }),
    ).toThrow("nowhere");
  });
});
