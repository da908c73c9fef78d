/** Creates ConfigMaps through kube-apiserver, and times its responses and watch events. */

import type { Kubernetes, KubernetesObject } from "../../test/cluster/etcd/kubernetes";
import { within } from "../../test/cluster/harness/deadline";
import { EVENT_MS_MAX } from "../../test/support/timeouts";
import { mean, quantile } from "../statistics";
import type { LoadReport } from "./load";

export interface CreateLoad {
  readonly name: string;
  readonly clients: number;
  /** The pause between a client's response and its next request. */
  readonly pauseMs: number;
}

export const KUBERNETES_LOADS: readonly CreateLoad[] = [
  { name: "1 client with pauses", clients: 1, pauseMs: 20 },
  { name: "1 client", clients: 1, pauseMs: 0 },
  { name: "16 clients", clients: 16, pauseMs: 0 },
];

export interface CreateReport extends LoadReport {
  /** From a request to its response. */
  readonly meanMs: number;
  /** From a request to its watch event. */
  readonly eventMeanMs: number;
}

const MAPS = "/api/v1/namespaces/default/configmaps";
const DATA = { text: "x".repeat(1024) };
/** Its event closes the watch. Events are ordered, so all others have arrived by then. */
const LAST = "last-";

function create(kubernetes: Kubernetes, name: string): Promise<Response> {
  const body = JSON.stringify({ metadata: { name }, data: DATA });
  return kubernetes.fetch(MAPS, { method: "POST", body });
}

/** Returns the time from request to event for each name that is added to `sentAtMs`. */
async function timeEvents(
  kubernetes: Kubernetes,
  resourceVersion: string,
  sentAtMs: ReadonlyMap<string, number>,
): Promise<readonly number[]> {
  const timesMs: number[] = [];
  for await (const { object } of kubernetes.watch(MAPS, resourceVersion)) {
    const { name } = object.metadata;
    if (name.startsWith(LAST)) break;
    const startMs = sentAtMs.get(name);
    if (startMs !== undefined) timesMs.push(performance.now() - startMs);
  }
  return timesMs;
}

export async function driveCreates(
  kubernetes: Kubernetes,
  { clients, pauseMs }: CreateLoad,
  seconds: number,
): Promise<CreateReport> {
  const run = crypto.randomUUID();
  const first = await create(kubernetes, `first-${run}`);
  const { metadata } = (await first.json()) as KubernetesObject;
  const sentAtMs = new Map<string, number>();
  const events = timeEvents(kubernetes, metadata.resourceVersion, sentAtMs);
  const timesMs: number[] = [];
  const [beginMs, cpuBefore] = [performance.now(), process.cpuUsage()];
  const client = async () => {
    while (performance.now() < beginMs + seconds * 1000) {
      const [name, startMs] = [`${run}-${sentAtMs.size}`, performance.now()];
      sentAtMs.set(name, startMs);
      const response = await create(kubernetes, name);
      await response.bytes();
      if (response.ok) timesMs.push(performance.now() - startMs);
      if (pauseMs > 0) await Bun.sleep(pauseMs);
    }
  };
  await Promise.all(Array.from({ length: clients }, client));
  const [elapsedMs, cpu] = [performance.now() - beginMs, process.cpuUsage(cpuBefore)];
  await create(kubernetes, `${LAST}${run}`);
  const eventTimesMs = (await within(EVENT_MS_MAX, events)) ?? [];
  return {
    seconds: elapsedMs / 1000,
    requests: timesMs.length,
    refused: sentAtMs.size - timesMs.length,
    broken: Math.max(0, timesMs.length - eventTimesMs.length),
    meanMs: mean(timesMs),
    eventMeanMs: mean(eventTimesMs),
    p50Ms: quantile(timesMs, 0.5),
    p99Ms: quantile(timesMs, 0.99),
    p999Ms: null,
    clientCpuSeconds: (cpu.user + cpu.system) / 1e6,
  };
}
