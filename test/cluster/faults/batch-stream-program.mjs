/** `RUNTIME FILE CLIENT ENDPOINTS COUNT` increments a key, and prints what it saw as JSON. */
const [module, endpoints, count] = process.argv.slice(2);
const { createClient } = await import(module);
const failures = [];
const client = createClient({ endpoints: endpoints.split(",") });
const key = `counter-${process.pid}`;
let total = 0;
for (let left = Number(count); left > 0; left--) {
  await client.set(`${key}/padding`, "x".repeat(10_000)).catch(({ code }) => failures.push(code));
  total = await client.increment(key).catch(({ code }) => failures.push(code));
}
const lastCallMs = performance.now();
process.on("exit", () =>
  console.log(JSON.stringify({ failures, total, lingeredMs: performance.now() - lastCallMs })),
);
