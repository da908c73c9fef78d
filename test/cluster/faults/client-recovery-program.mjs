/** A client with steady calls and a watch. A line on stdin adds a registration and a lock. */
import { once } from "node:events";

const { bundle, name, options, ttlMs } = JSON.parse(process.argv[2]);
const { createClient } = await import(bundle);
const report = (event) => console.log(JSON.stringify({ event, atMs: Date.now() }));
const client = createClient(options);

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
const hold = async (_token, signal) => {
  report("locked");
  await once(signal, "abort");
  report("lock lost");
};
// The loss of the lock is reported above.
await client.lock(`locks/${name}`, hold, { ttlMs }).catch(() => {});
