/** The leader's decision about a write that does not fit, and the shares of the caps. */
import { describe, expect, test } from "bun:test";
import { SpaceCheck } from "../../../src/actors/writes/space-check";
import { encodeCommandWithAccount } from "../../../src/codec/commands";
import { noLeader, outOfSpace } from "../../../src/model/errors";
import { LEASES_MAX, SESSIONS_MAX } from "../../../src/model/limits";
import { setCommand } from "../../store/kv/applied-log";

const FULL = outOfSpace("full");
const FIRST_RESULT = { kind: "set" };
const [LARGE, SMALL] = [1, 2];

/** The key "applied" has a result, and the key "appended" is in flight. */
function leading({ disk = null, held = {}, quota = "accept", ...state } = {}) {
  const reads = [];
  const context = { currentTerm: 2 };
  const total = { leases: 0, sessions: 0, ...held };
  const projection = {
    access: { isEnabled: true, access: { accounts: [{}, {}] }, get: (id) => ({ name: id }) },
    ...{ appliedTerm: 2, ...state },
    holdings: { total, of: (name) => (name === LARGE ? total : { leases: 0, sessions: 0 }) },
    findEarlierResult: ({ idempotencyKey }) =>
      ({ applied: FIRST_RESULT, expired: "expired", refused: "refused" })[idempotencyKey] ?? null,
  };
  const space = new SpaceCheck({
    diskMonitor: { refuse: () => disk, onAccepted: () => {} },
    raft: { context },
    projection,
    quota: {
      beginBatch:
        () =>
        (_, __, isExecuted = true) =>
          isExecuted ? quota : "accept",
    },
    reads: { submit: (read) => reads.push(read) },
  });
  const decide = (command, { account = SMALL, confirmedIn = undefined } = {}) => {
    const write = space.decode(encodeCommandWithAccount(account, command));
    return space.beginBatch((key) => key === "appended")({ ...write, confirmedIn });
  };
  return { decide, projection, reads, space };
}

describe.each(["disk", "quota"])("with a full %s, a write", (full) => {
  const decide = (idempotencyKey: string | null, confirmedIn?: number) =>
    leading({ [full]: FULL }).decide(setCommand("a", "", { idempotencyKey }), { confirmedIn });

  test("without an idempotency key is rejected at once", () => {
    expect(decide(null)).toBe(FULL);
  });

  test("with a key is rejected only after a confirmation in the current term", () => {
    expect([decide("new"), decide("new", 1), decide("new", 2)]).toEqual([
      "confirm",
      "confirm",
      FULL,
    ]);
  });

  test.each(["expired", "refused"])("whose key is %s is never reported as not applied", (key) => {
    const decision = decide(key, 2);
    if (full === "quota") expect(decision).toBe("accept");
    else expect(decision).toMatchObject({ code: "out_of_space", facts: { outcome: "unknown" } });
  });

  test("gets the result of its first attempt, and waits while that is in flight", () => {
    expect([decide("applied", 2), decide("appended", 2)]).toEqual([FIRST_RESULT, "wait"]);
  });
});

test.each([
  [2, 7, 2],
  [1, 7, null],
  [2, noLeader("lost"), null],
])(
  "a confirmation needs a read and an applied entry of its term (%#)",
  (appliedTerm, read, end) => {
    const { reads, space } = leading({ appliedTerm });
    const ends = [];
    space.confirm(100, (term) => ends.push(term));
    reads.pop().settle(read);
    expect(ends).toEqual([end]);
  },
);

describe.each([
  ["leases", LEASES_MAX, { op: "grant", idempotencyKey: null, lease: 0, ttlMs: 5000 }],
  ["sessions", SESSIONS_MAX, { op: "openSession", idempotencyKey: null, nonce: "a".repeat(11) }],
])("the cap on %s", (kind, countMax, command) => {
  const held = { [kind]: 0.8 * countMax };

  test("keeps its last fifth for accounts that hold little", () => {
    const below = leading({ held: { [kind]: held[kind] - 1 } });
    expect(below.decide(command, { account: LARGE })).toBe("accept");
    const { decide } = leading({ held });
    expect(decide(command, { account: LARGE })).toMatchObject({
      code: "overloaded",
      message: expect.stringContaining(`${held[kind]} of the cluster's ${countMax} ${kind}`),
    });
    expect(decide(command)).toBe("accept");
  });

  test.each([
    ["without authentication", ({ access }) => Object.assign(access, { isEnabled: false })],
    ["with one account", ({ access }) => access.access.accounts.pop()],
  ])("is not shared %s", (_, change) => {
    const { decide, projection } = leading({ held });
    change(projection);
    expect(decide(command, { account: LARGE })).toBe("accept");
  });
});
