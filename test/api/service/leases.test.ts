import { describe, expect, test } from "bun:test";
import { ALWAYS, IF_ABSENT, ifRevision, setTxn } from "../../../src/model/single-key";
import { codeOf, command, testService, text } from "./test-service";

const consistency = "linearizable";
const grant = (ttlMs, lease = 0) => command("grant", { lease, ttlMs });
const renew = (...leases) => ({ ...command("renew", { leases }), isUrgent: false });
const revoke = (lease) => command("revoke", { leases: [lease], isExpiry: false });
const read = (lease) => ({ kind: "lease", lease, keysMax: 10, consistency });
const set = (lease, when = ALWAYS) => command("txn", setTxn("a", text("1"), when, lease));

describe("a lease", () => {
  test("is granted for at least 2 seconds, renewed, read and revoked", async () => {
    const { call, node } = testService();
    const { id, ttlMs } = await call(grant(10));
    expect(ttlMs).toBe(2000);
    await call(set(id));
    node.run(500);
    expect(await call(read(id))).toMatchObject({
      id,
      ttlMs,
      expiresInMs: expect.closeTo(1500, -2),
      keyCount: 1,
      keys: ["a"],
    });
    expect(await call(renew(id, 77))).toEqual([{ id, ttlMs }]);
    const page = await call({ kind: "leases", after: 0, limit: 1, consistency });
    expect(page.leases).toMatchObject([{ id }]);
    expect(await call(revoke(id))).toMatchObject({ changes: 1 });
    expect(node.items.size).toBe(0);
  });

  test("is rejected if it does not exist, has too long a TTL, or already exists", async () => {
    const { call } = testService();
    for (const request of [revoke(7), read(7), set(7)]) {
      expect(await codeOf(call(request))).toBe("lease_not_found");
    }
    expect(await codeOf(call(grant(9_000_000_000_001)))).toBe("invalid_request");
    await call(grant(5000, 7));
    expect(await codeOf(call(grant(5000, 7)))).toBe("precondition_failed");
  });
});

test("a set with a lease changes nothing if its condition does not hold", async () => {
  const { call } = testService();
  const { id } = await call(grant(5000));
  const results = [];
  for (const when of [ifRevision(0), IF_ABSENT, IF_ABSENT, ifRevision(2), ifRevision(1)]) {
    const { revision, succeeded } = await call(set(id, when));
    results.push(succeeded && revision);
  }
  expect(results).toEqual([false, 1, false, false, 2]);
});
