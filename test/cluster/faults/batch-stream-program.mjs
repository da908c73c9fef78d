/** `RUNTIME FILE CLIENT ENDPOINTS COUNT` increments a key, and prints what it saw as JSON. */
const [module, endpoints, count] = process.argv.slice(2);
const { createClient } = await import(module);
const failures = [];
// With a slow clock, the stream's echo is in time on a slow machine too.
const surroundings = { nowMs: () => performance.now() / 50 };
const client = createClient({ endpoints: endpoints.split(","), surroundings });
const key = `counter-${process.pid}`;
let total = 0;
// As under a test's fake timers, only connections keep the program alive. A failover needs timers.
if (!endpoints.includes(",")) {
  const { setTimeout } = globalThis;
  globalThis.setTimeout = (...args) => setTimeout(...args).unref();
}
for (let left = Number(count); left > 0; left--) {
  await client.set(`${key}/padding`, "x".repeat(10_000)).catch(({ code }) => failures.push(code));
  total = await client.increment(key).catch(({ code }) => failures.push(code));
}
const lastCallMs = performance.now();
process.on("exit", () =>
  console.log(JSON.stringify({ failures, total, lingeredMs: performance.now() - lastCallMs })),
);
