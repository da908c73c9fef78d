import { expect, test } from "bun:test";
import { until } from "./until";

test("returns the first result, even if it is 0", async () => {
  const results = [false, null, undefined, 0, 1];
  expect(await until(() => results.shift())).toBe(0);
});

test("fails at the first error, or reports the last one when it times out", async () => {
  const probe = () => Promise.reject(new Error("refused"));
  await expect(until(probe)).rejects.toThrow(/^refused$/);
  const options = { retriesErrors: true, timeoutMs: 5, what: "a leader" };
  await expect(until(probe, options)).rejects.toThrow("waiting for a leader: Error: refused");
});
