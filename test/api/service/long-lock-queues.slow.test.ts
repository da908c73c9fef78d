/** Long lock queues, which a node keeps in memory instead of reading them for each request. */
import { expect, spyOn, test } from "bun:test";
import { Caller } from "../../../src/api/service/caller";
import { LockQueue } from "../../../src/api/service/locks/queue";
import { CACHED_LENGTH_MIN } from "../../../src/api/service/locks/queue-cache";
import { forbidden } from "../../../src/model/errors";
import { until } from "../../support/until";
import { codeOf, testService, text } from "./test-service";

const LONG_MS = 600_000;
const WAIT = { lease: { ttlMs: LONG_MS }, waitMs: LONG_MS };

/** A held lock with `count` waiters, each of which releases the lock as soon as it has it. */
async function queued(count = 2 * CACHED_LENGTH_MIN) {
  const { locks, node } = testService({ timeoutMs: LONG_MS });
  const holder = await locks.acquire(WAIT);
  const granted = [];
  let waiting = 0;
  const join = async () => {
    const { token } = await locks.acquire({ ...WAIT, onQueued: () => waiting++ });
    granted.push(token);
    await locks.release("job", token);
  };
  const waiters = Array.from({ length: count }, () => codeOf(join()));
  await until(() => waiting === count);
  const tokens = (await locks.queue("job")).slice(1).map(({ token }) => token);
  const drain = async () => {
    await locks.release("job", holder.token);
    return Promise.all(waiters);
  };
  const entry = async () => {
    const lease = await node.grant(LONG_MS);
    return { key: `job/${lease.toString(16)}`, lease };
  };
  return { drain, entry, granted, holder, locks, node, tokens };
}

test("joining and handover examine a constant number of keys per waiter", async () => {
  const count = 200;
  const examined = spyOn(LockQueue.prototype, "set");
  try {
    const { drain, granted, tokens } = await queued(count);
    await drain();
    expect(granted).toEqual(tokens);
    expect(examined.mock.calls.length).toBeLessThan(8 * count);
  } finally {
    examined.mockRestore();
  }
}, 60_000);

test("waiters that leave from any position are skipped", async () => {
  const { drain, granted, locks, tokens } = await queued();
  const leaving = [0, 7, 8, 6, tokens.length - 1].map((index) => tokens[index]);
  for (const token of leaving) await locks.release("job", token);
  expect(await codeOf(locks.release("job", leaving[0]))).toBe("not_found");
  const codes = await drain();
  expect(codes.filter((code) => code === "lease_not_found")).toHaveLength(leaving.length);
  expect(granted).toEqual(tokens.filter((token) => !leaving.includes(token)));
}, 60_000);

test("a request sees an entry that was written just before it", async () => {
  const { drain, entry, locks, node } = await queued();
  const { key, lease } = await entry();
  const token = await node.put([[key, "value"]], lease);
  expect(await codeOf(locks.proclaim("job", { token, value: text("new") }))).toBe("ok");
  await drain();
  await expect(locks.acquire()).rejects.toMatchObject({ facts: { holder: key, token } });
}, 60_000);

test("an older key that becomes an entry is queued by its token", async () => {
  const { drain, entry, locks, node } = await queued();
  const [older, newer] = [await entry(), await entry()];
  const token = await node.put([[older.key, "data"]], 0);
  await node.put([[newer.key, ""]], newer.lease);
  for (let count = 0; count < CACHED_LENGTH_MIN; count++) {
    const { key, lease } = await entry();
    await node.put([[key, ""]], lease);
  }
  await node.put([[older.key, ""]], older.lease);
  await drain();
  await expect(locks.acquire()).rejects.toMatchObject({ facts: { holder: older.key, token } });
}, 60_000);

test("entries of one transaction are ordered by key, as on a node that reads them", async () => {
  const { drain, entry, locks, node } = await queued();
  const { lease } = await entry();
  const keyOf = (name) => `job/${name}/${lease.toString(16)}`;
  const token = await node.put(
    [..."zyxwvutsrqponmlkjiba"].map((name) => [keyOf(name), ""]),
    lease,
  );
  await drain();
  for (const name of "abi") {
    await expect(locks.acquire()).rejects.toMatchObject({ facts: { holder: keyOf(name), token } });
    await locks.release("job", token);
  }
}, 60_000);

test("a caller that may not read the queue learns nothing from the copy in memory", async () => {
  const { drain, locks } = await queued();
  const refusal = spyOn(Caller.prototype, "refusal").mockImplementation((request) => {
    const { failure = [], success = [] } = request.command ?? {};
    return [...success, ...failure].some(({ end }) => end) ? forbidden("account other") : null;
  });
  try {
    expect(await codeOf(locks.release("job", 999_999))).toBe("forbidden");
  } finally {
    refusal.mockRestore();
  }
  await drain();
}, 60_000);
