/** Reads of many keys, and calls with large values, on one node, beside one Redis. */
import type { Contender } from "../contenders";
import type { Lab } from "../lab";
import { startBesideRedis } from "./beside-redis";

const LOADS = [
  { name: "getMany of 10,000 keys", kind: "present" },
  { name: "getMany of 10,000 missing keys", kind: "missing" },
  { name: "get of 1 MB of bytes", kind: "bytes" },
  { name: "get of 100 KB of JSON", kind: "getJson" },
  { name: "set of 100 KB of JSON", kind: "setJson" },
] as const;

export async function measureLargeReads(lab: Lab, contenders: readonly Contender[]): Promise<void> {
  const systems = await startBesideRedis(lab, contenders, "read-program");
  await lab.compare({
    loads: LOADS,
    systemsOf: () => systems,
    warmUpSeconds: () => 0.5,
    seconds: 0.5,
    run: ({ program }, { kind }, seconds) => program.run({ kind, seconds }),
  });
}
