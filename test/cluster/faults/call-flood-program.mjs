/** Runs on Node and on Bun. Makes many calls at once under a lock, and prints what happened. */
import { readdirSync } from "node:fs";

const [bundle, count, ...endpoints] = process.argv.slice(2);
const { createClient } = await import(bundle);

const client = createClient({ endpoints, timeoutMs: 300_000 });
const prefix = `${process.pid}/`;
const descriptors = () => readdirSync("/dev/fd").length;

/** One call in a hundred is a listing, which cannot share a request. */
function call(at, signal) {
  if (at % 100 === 0) return client.page({ prefix: "none/", signal });
  if (at % 10 === 1) return client.increment(`${prefix}counter`, { signal });
  if (at % 2 === 0) return client.set(`${prefix}keys/${at}`, at, { signal });
  return client.get(`none/${at}`, { signal });
}

const before = descriptors();
let socketsMax = 0;
const sampler = setInterval(() => {
  socketsMax = Math.max(socketsMax, descriptors() - before);
}, 20);
let settled = 0;
let settledBeforeRenewal = 0;

async function flood(_token, signal, _key, lease) {
  const calls = Array.from({ length: count }, (_, at) => call(at, signal).then(() => settled++));
  const results = Promise.allSettled(calls);
  await client.leases.renew(lease.id);
  settledBeforeRenewal = settled;
  return results;
}

// `lock` throws if the lock is lost. Making the calls blocks a slow machine for many seconds.
const results = await client.lock(`${prefix}lock`, flood, { ttlMs: 60_000 });
clearInterval(sampler);

const failures = results.flatMap(({ reason }) => (reason ? [reason.message] : []));
console.log(
  JSON.stringify({
    failures: [...new Set(failures)].slice(0, 5),
    counter: (await client.get(`${prefix}counter`))?.value,
    keys: await client.count(`${prefix}keys/`),
    settledBeforeRenewal,
    socketsMax,
  }),
);
