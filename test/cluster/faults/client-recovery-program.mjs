/**
 * A client with steady calls and a watch. A line on stdin adds a registration and a lock. Each
 * further holder is a client that only holds a lock, from the start.
 */
import { once } from "node:events";

const { bundle, holders, name, options, ttlMs } = JSON.parse(process.argv[2]);
const { createClient } = await import(bundle);
const report = (event) => console.log(JSON.stringify({ event, atMs: Date.now() }));
const client = createClient(options);

/** Resolves once the lock is held. */
const holdLock = (holder, index) =>
  new Promise((resolve, reject) => {
    const hold = async (_token, signal) => {
      report("locked");
      resolve();
      await once(signal, "abort");
      report("lock lost");
    };
    holder.lock(`locks/${name}/${index}`, hold, { ttlMs }).catch(reject);
  });
for (let index = 1; index < holders; index++) await holdLock(createClient(options), index);

const mirror = await client.mirror("config/", { timeoutMs: 60_000 });
mirror.onChange(() => report("changed"));
let calls = 0;
setInterval(() => {
  const key = `calls/${name}/${calls++}`;
  const call = calls % 10 === 0 ? client.set(key, "") : client.get(key);
  call.then(() => report("served")).catch(() => report("failed"));
}, 250);

await once(process.stdin, "data");
process.stdin.on("end", () => process.exit());
const onEvent = ({ type }) => report(`registration ${type}`);
await client.register(`services/${name}`, "up", { onEvent, ttlMs });
await holdLock(client, 0);
