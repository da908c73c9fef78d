/**
 * A program that calls a store through its client library, as an application does. It runs on Node
 * or Bun, and stays alive between loads so that its code remains optimized.
 *
 * A line on stdin starts a load, and the next line stops it. The report is a line on stdout.
 */
import { randomBytes } from "node:crypto";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import { Etcd3 } from "etcd3";
import { presentKey } from "../peers/key-sequences";
import { quantile } from "../statistics";
import { type LoadReport, VALUE_BYTES } from "./load";

/** A closed loop: each caller makes its next call when the previous one has returned. */
export interface CallerLoad {
  readonly call: "set" | "get";
  readonly callers: number;
  /** Calls access random keys out of this many preloaded ones. */
  readonly keys: number;
}

export interface CallerReport extends LoadReport {
  readonly longestMs: number;
}

/** The library to use. Balsa's is loaded from `path`, where it has been built. */
export type ClientChoice =
  | { readonly library: "balsa"; readonly path: string; readonly url: string }
  | { readonly library: "etcd3"; readonly url: string };

interface Store {
  set(key: string, value: string): Promise<unknown>;
  /** Returns null if the key does not exist. */
  get(key: string): Promise<unknown>;
}

/** Values are taken from this many random ones, so that generating them costs nothing. */
const VALUE_COUNT = 4_096;
const values = Array.from({ length: VALUE_COUNT }, () =>
  randomBytes(VALUE_BYTES).toString("base64").slice(0, VALUE_BYTES),
);
const randomBelow = (count: number): number => Math.floor(Math.random() * count);

async function connect(choice: ClientChoice): Promise<Store> {
  if (choice.library === "balsa") {
    const balsa: typeof import("../../src/client") = await import(pathToFileURL(choice.path).href);
    return balsa.createClient({ endpoints: [choice.url] });
  }
  const etcd = new Etcd3({ hosts: choice.url });
  return {
    set: (key, value) => etcd.put(key).value(value).exec(),
    get: (key) => etcd.get(key).string(),
  };
}

async function callOnce(store: Store, { call, keys }: CallerLoad): Promise<void> {
  const key = presentKey(randomBelow(keys));
  if (call === "set") await store.set(key, values[randomBelow(VALUE_COUNT)] ?? "");
  else if ((await store.get(key)) === null) throw new Error(`${key} does not exist`);
}

async function runLoad(store: Store, load: CallerLoad, stop: AbortSignal): Promise<CallerReport> {
  const durationsMs: number[] = [];
  let broken = 0;
  const runCaller = async (): Promise<void> => {
    do {
      const calledAtMs = performance.now();
      try {
        await callOnce(store, load);
        durationsMs.push(performance.now() - calledAtMs);
      } catch (error) {
        if (++broken === 1) console.error(error);
      }
    } while (!stop.aborted);
  };
  const [startMs, cpuBefore] = [performance.now(), process.cpuUsage()];
  await Promise.all(Array.from({ length: load.callers }, runCaller));
  const seconds = (performance.now() - startMs) / 1_000;
  const { system, user } = process.cpuUsage(cpuBefore);
  const latencyMs = (q: number): number => (durationsMs.length > 0 ? quantile(durationsMs, q) : 0);
  return {
    seconds,
    requests: durationsMs.length,
    refused: 0,
    broken,
    p50Ms: latencyMs(0.5),
    p99Ms: latencyMs(0.99),
    p999Ms: null,
    longestMs: latencyMs(1),
    clientCpuSeconds: (system + user) / 1e6,
  };
}

const store = await connect(JSON.parse(process.argv[2] ?? ""));
const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
for (let line = await lines.next(); !line.done; line = await lines.next()) {
  const stop = new AbortController();
  const report = runLoad(store, JSON.parse(line.value), stop.signal);
  await lines.next();
  stop.abort();
  console.log(JSON.stringify(await report));
}
process.exit(0);
