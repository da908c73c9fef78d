/**
 * Programs of concurrent functions that call the client, are slow, or await calls from outside.
 * They avoid no exception of the manual, so their order is open. But every call must complete, and
 * no write may be lost.
 */
import { randomFrom } from "../../support/seeded-random";

const CALLS_PER_PROGRAM = 16;
const KEYS = ["a", "b", "c"];

export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** Returns the failures of one program. `connect` returns a new client for its keys. */
export async function runFunctionProgram(connect, seed, limitMs) {
  const { below, pick } = randomFrom(seed);
  const [client, second] = [connect(), connect()];
  const keys = KEYS.slice(0, 1 + below(KEYS.length));
  const expected = new Map(keys.map((key) => [key, 0]));
  const counted = (key, call) => call.then(() => expected.set(key, (expected.get(key) ?? 0) + 1));
  const outside = {};
  const update = (key, body) =>
    counted(
      key,
      client.update(key, (count = 0) => body().then(() => count + 1)),
    );
  const add = (key, read, body) => async (tx) => {
    await tx.get(read);
    const item = await tx.get(key);
    await body();
    tx.set(key, (item?.value ?? 0) + 1);
  };

  /** A body awaits only writes of the key of its depth, or its function could never commit. */
  function drawBody(depth) {
    const [key, own] = [pick(keys), `depth/${depth}`];
    const inner = depth < 2 ? drawBody(depth + 1) : async () => {};
    const delayMs = pick([1, 1, 1, 1.2 * limitMs]);
    return pick([
      async () => {},
      () => sleep(delayMs),
      () => sleep(0).then(() => outside.count),
      () => client.get(key),
      () => client.count(""),
      () => counted(own, client.increment(own)),
      () => update(own, inner),
      () => client.transact((tx) => tx.get(key).then(inner)),
      () => second.transact((tx) => tx.get(key).then(inner)),
    ]);
  }

  const unawaited = [];
  /** Returns a body that starts a function on `key` in every run, and then awaits other work. */
  function drawStarter(key) {
    const start = pick([
      () => update(key, async () => {}),
      () => counted(key, client.transact(add(key, key, async () => {}))),
    ]);
    return () => {
      unawaited.push(Promise.allSettled([start()]));
      return sleep(limitMs / 4);
    };
  }

  const calls = Array.from({ length: CALLS_PER_PROGRAM }, () => {
    const [key, read, body] = [pick(keys), pick(keys), drawBody(1)];
    return pick([
      () => counted(key, client.increment(key)),
      () => client.getMany([key, read]),
      () => update(key, body),
      () => update(key, drawStarter(key)),
      () => counted(key, client.transact(add(key, read, body))),
      () => client.transact((tx) => tx.get(read).then(body)),
    ])();
  });
  outside.count = client.count("");
  const results = await Promise.allSettled([...calls, outside.count]);
  results.push(...(await Promise.all(unawaited)).flat());
  const failures = results.flatMap(({ reason }, at) => (reason ? `call ${at}: ${reason}` : []));
  for (const [key, count] of expected) {
    const stored = (await client.get(key))?.value ?? 0;
    if (stored !== count) failures.push(`${key} is ${stored} instead of ${count}`);
  }
  return failures.slice(0, 1).map((failure) => `functions of seed ${seed}, ${failure}`);
}
