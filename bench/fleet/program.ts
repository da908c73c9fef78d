/** Runs the `Shard` in its argument, and responds to each `Command` on stdin with a `Census`. */
import { createInterface } from "node:readline";
import { rotated } from "../rounds";
import { Connection } from "./connection";
import { EtcdDriver } from "./etcd-driver";
import type { Census, Command, Shard } from "./fleet";
import { HttpDriver } from "./http-driver";
import { Gap, Instance, servicePrefixes } from "./instance";

/** A call that throws ends the program, so calls outlast a slow machine. */
const CALL_TIMEOUT_MS = 60_000;

const shard: Shard = JSON.parse(process.argv[2] ?? "");
/** The path of the real client, if the shard uses it. */
const clientModule = process.argv[3] ?? "";
const services = servicePrefixes(shard.size);
const gap = new Gap();

/** With three nodes, this uses every order equally often. */
const portsOf = (id: number, { isShuffled, ports }: Shard): readonly number[] =>
  isShuffled ? rotated(id % 2 === 0 ? ports : ports.toReversed(), id) : ports;

const instances = shard.ids.map((id) => new Instance(id, services, portsOf(id, shard), shard.tls));

/** Uses the real client, which ignores gaps. */
async function runClient(instance: Instance): Promise<void> {
  const balsa: typeof import("../../src/client") = await import(clientModule);
  const { config, key, ports, service, tls } = instance;
  const client = balsa.createClient({
    endpoints: ports.map((port) => `127.0.0.1:${port}`),
    timeoutMs: CALL_TIMEOUT_MS,
    ...tls,
    onEvent({ source, type }) {
      if (source === "lease" && type === "lost") instance.onLeaseLost();
      if (type === "registered") instance.isRegistered = true;
      if (type === "registered" || type === "renewed") instance.onRenewed();
    },
  });
  await client.register(key, "10.0.0.5:80");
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
  if (typeof driver !== "string") return runClient(instance);
  return new (driver === "http" ? HttpDriver : EtcdDriver)(instance, gap).run();
}

function takeCensus({ configVersion, outageAtMs, serviceVersion }: Command): Census {
  let [served, leasesLost, changedAtMs] = [0, 0, 0];
  for (const instance of instances) {
    const { config, isRegistered, service } = instance;
    const isCurrent = config.version === configVersion && service.version === serviceVersion;
    const hasLease = isRegistered && instance.renewedAtMs >= outageAtMs;
    if (hasLease && config.isOpen && service.isOpen && isCurrent) served++;
    leasesLost += instance.leasesLost;
    changedAtMs = Math.max(changedAtMs, config.versionAtMs, service.versionAtMs);
  }
  return { served, leasesLost, changedAtMs, connections: Connection.accepted };
}

process.on("unhandledRejection", (error) => {
  console.error(error);
  process.exit(1);
});
for (const [at, instance] of instances.entries()) {
  setTimeout(() => run(instance, shard), (shard.arrivalMs * at) / instances.length);
}
for await (const line of createInterface({ input: process.stdin })) {
  if (line === "") break;
  const command: Command = JSON.parse(line);
  if (command.gap !== undefined) gap[command.gap]();
  console.log(JSON.stringify(takeCensus(command)));
}
process.exit(0);
