/** The slow cases of `locks.test.ts`. */
import { describe, expect, test } from "bun:test";
import { until } from "../../support/until";
import { testService } from "./test-service";

/** Starts a service on one node, with helpers that request the lock "job". */
function service() {
  const { call, locks, node } = testService();
  const leaseOf = (ttlMs) => node.grant(ttlMs);
  return { acquire: locks.acquire, call, leaseOf, locks, node };
}

describe("a lock", () => {
  test("passes to the next waiter immediately, even during a lease renewal", async () => {
    const { acquire, locks, node } = service();
    const holder = await acquire();
    let isRenewing = false;
    node.on("renew", ({ isUrgent }, proceed) => {
      if (isUrgent) return proceed();
      isRenewing = true;
      return new Promise(() => {});
    });
    const next = acquire({ lease: { ttlMs: 2000 }, waitMs: 5000 });
    await until(() => isRenewing);
    await locks.release("job", holder.token);
    expect((await next).token).toBeGreaterThan(holder.token);
  });
});
