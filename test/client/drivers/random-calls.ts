/** Compares a driver with its library's memory store, on random calls. */
import { expect } from "bun:test";
import { seededRandom } from "../../support/seeded-random";

const KEYS = [
  ...[0, 1, 2, 3, 4].map((count) => `${"user:".repeat(count)}2`),
  ...["user", "users:2", "a/b", "é %2F#😀", "__proto__"],
];
const VALUES = [0, -1.5, "", "7", ":a", "\ufeffé\0", false, null, [], { a: [{ b: null }] }];
export const HOUR_MS = 3_600_000;

/** Each pair is a driver and its memory store. The drivers share one cluster. */
export async function compare(pairs, calls, clear = (store) => store.clear()) {
  const { below, pick } = seededRandom();
  for (let step = 0; step < 400; step++) {
    const [driver, memory] = pick(pairs);
    const call = below(60) === 0 ? clear : pick(calls);
    const input = { key: pick(KEYS), other: pick(KEYS), value: pick(VALUES) };
    const label = `step ${step}: ${call} with ${JSON.stringify(input)}`;
    expect(await call(driver, input), label).toStrictEqual(await call(memory, input));
  }
}

export const KEYV_CALLS = [
  (cache, { key, value }) => cache.set(key, value),
  (cache, { key, other }) => cache.set(key, Buffer.from(other), HOUR_MS),
  (cache, { key, other, value }) => cache.setMany([key, other].map((key) => ({ key, value }))),
  (cache, { key }) => cache.get(key),
  (cache, { key, other }) => cache.getMany([key, other]),
  (cache, { key, other }) => cache.hasMany([key, other]),
  (cache, { key }) => cache.delete(key),
  (cache, { key, other }) => cache.deleteMany([key, other]),
  async (cache) => (await Array.fromAsync(cache.iterator())).sort(),
];
