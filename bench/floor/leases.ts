/**
 * The baseline for lease renewals: a server that returns a constant response.
 *
 * Usage: bun bench/floor/leases.ts PORT
 */
const [port = ""] = process.argv.slice(2);
const headers = { "content-type": "application/json" };

Bun.serve({
  hostname: "127.0.0.1",
  port: Number(port),
  // In seconds. It must exceed the renewal interval of a 30 s lease.
  idleTimeout: 60,
  fetch: () => new Response('{"lease":"1","ttl_ms":30000,"deleted":0}', { headers }),
});
