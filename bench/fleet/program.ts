/** Runs the `Shard` in its argument, and responds to each `Command` on stdin with a `Census`. */
import { rotated } from "../rounds";
import { EtcdDriver } from "./etcd-driver";
import type { Census, Command, Shard } from "./fleet";
import { HttpDriver } from "./http-driver";
import { Gap, Instance, servicePrefixes } from "./instance";

/** A call that throws ends the program, so calls outlast a slow machine. */
const CALL_TIMEOUT_MS = 60_000;

const shard: Shard = JSON.parse(process.argv[2] ?? "");
const services = servicePrefixes(shard.size);
const gap = new Gap();

/** With three nodes, this uses every order equally often. */
const portsOf = (id: number, { isShuffled, ports }: Shard): readonly number[] =>
  isShuffled ? rotated(id % 2 === 0 ? ports : ports.toReversed(), id) : ports;

const instances = shard.ids.map((id) => new Instance(id, services, portsOf(id, shard)));

/** Uses the real client of a checkout. It ignores gaps, and replaces a lost lease silently. */
async function runClient(instance: Instance, root: string): Promise<void> {
  const balsa: typeof import("../../src/client") = await import(`${root}/src/client/index.ts`);
  const { config, key, ports, service } = instance;
  const client = balsa.createClient({
    endpoints: ports.map((port) => `127.0.0.1:${port}`),
    timeoutMs: CALL_TIMEOUT_MS,
  });
  await client.register(key, "10.0.0.5:80");
  instance.isRegistered = true;
  const mirror = await client.mirror(config.prefix);
  const readVersion = () => config.receive(`${mirror.get("version")}`);
  mirror.onChange(readVersion);
  readVersion();
  config.isOpen = true;
  for await (const { events } of client.watch({ prefix: service.prefix, initial: true })) {
    service.isOpen = true;
    service.receive(JSON.stringify(events));
  }
}

function run(instance: Instance, { driver }: Shard): Promise<void> {
  if (typeof driver !== "string") return runClient(instance, driver.clientRoot);
  return new (driver === "http" ? HttpDriver : EtcdDriver)(instance, gap).run();
}

function takeCensus({ configVersion, serviceVersion }: Command): Census {
  let [served, leasesLost, changedAtMs] = [0, 0, 0];
  for (const instance of instances) {
    const { config, isRegistered, service } = instance;
    const isCurrent = config.version === configVersion && service.version === serviceVersion;
    if (isRegistered && config.isOpen && service.isOpen && isCurrent) served++;
    leasesLost += instance.leasesLost;
    changedAtMs = Math.max(changedAtMs, config.versionAtMs, service.versionAtMs);
  }
  return { served, leasesLost, changedAtMs };
}

process.on("unhandledRejection", (error) => {
  console.error(error);
  process.exit(1);
});
for (const [at, instance] of instances.entries()) {
  setTimeout(() => run(instance, shard), (shard.arrivalMs * at) / instances.length);
}
for await (const line of console) {
  if (line === "") break;
  const command: Command = JSON.parse(line);
  if (command.gap !== undefined) gap[command.gap]();
  console.log(JSON.stringify(takeCensus(command)));
}
process.exit(0);
