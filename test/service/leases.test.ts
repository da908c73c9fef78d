import { describe, expect, test } from "bun:test";
import { keyOfText } from "../../src/model/key";
import { revision } from "../../src/model/types";
import { KeyService } from "../../src/service/keys";
import { LeaseService } from "../../src/service/leases";
import { testNode } from "../api/test-node";

const options = { idempotencyKey: null, timeoutMs: 1000 };
const code = (promise) => promise.then(() => "done").catch((error) => error.code);

function service() {
  const node = testNode();
  const keys = new KeyService(node.handle, () => 0);
  return {
    node,
    leases: new LeaseService(node.handle),
    set: (key, lease, condition = null) =>
      keys.set(async () => ({ key: keyOfText(key), value: { kind: "text", text: "1" }, lease }), {
        condition,
        idempotencyKey: null,
        deadlineMs: 1000,
        bodyBytes: 1,
        isAbandoned: () => false,
      }),
  };
}

describe("a lease", () => {
  test("is granted for 2 seconds at least, renewed, shown and revoked", async () => {
    const { leases, node, set } = service();
    const { id, ttlMs } = await leases.grant({ ttlMs: 10 }, options);
    expect(ttlMs).toBe(2000);
    await set("a", id);
    node.run(500);
    expect(await leases.get(id, 1000)).toEqual({
      id,
      ttlMs,
      expiresInMs: expect.closeTo(1500, -2),
      keyCount: 1,
      keys: ["a"],
    });
    expect(await leases.renew(id, { timeoutMs: 1000 })).toEqual({ id, ttlMs });
    expect((await leases.list({ after: 0, limit: 1 }, 1000)).leases).toMatchObject([{ id }]);
    expect(await leases.revoke(id, 1000)).toMatchObject({ changes: 1 });
    expect(node.items.size).toBe(0);
  });

  test("that has ended is told so, and so is one that cannot be", async () => {
    const { leases, set } = service();
    expect(await code(leases.renew(7, { timeoutMs: 1000 }))).toBe("lease_not_found");
    expect(await code(leases.revoke(7, 1000))).toBe("lease_not_found");
    expect(await code(leases.get(7, 1000))).toBe("lease_not_found");
    expect(await code(set("a", 7))).toBe("lease_not_found");
    const tooLong = leases.grant({ ttlMs: 9_000_000_000_001 }, options);
    expect(await code(tooLong)).toBe("invalid_request");
    await leases.grant({ id: 7, ttlMs: 5000 }, options);
    expect(await code(leases.grant({ id: 7, ttlMs: 5000 }, options))).toBe("precondition_failed");
  });
});

test("a set with a lease changes nothing if its condition does not hold", async () => {
  const { leases, set } = service();
  const { id } = await leases.grant({ ttlMs: 5000 }, options);
  const revisionIs = (value) => ({ kind: "revisionIs", revision: revision(value) });
  const keyIsAbsent = { kind: "keyIsAbsent" };
  expect(await code(set("a", id, revisionIs(0)))).toBe("precondition_failed");
  expect(await set("a", id, keyIsAbsent)).toMatchObject({ kind: "set", revision: 1 });
  expect(await code(set("a", id, keyIsAbsent))).toBe("precondition_failed");
  expect(await code(set("a", id, revisionIs(2)))).toBe("precondition_failed");
  expect(await set("a", id, revisionIs(1))).toMatchObject({ kind: "set", revision: 2 });
});
