/** Creates ConfigMaps through kube-apiserver, and times its responses and watch events. */

import type { Kubernetes, KubernetesObject } from "../../test/cluster/etcd/kubernetes";
import { within } from "../../test/cluster/harness/deadline";
import { EVENT_MS_MAX } from "../../test/support/timeouts";
import { mean } from "../statistics";
import type { LoadReport } from "./protocol";
import { nextValue } from "./values";

const MAPS = "/api/v1/namespaces/default/configmaps";
const DATA_BYTES = 1024;
/** Its event closes the watch. Events are ordered, so all others have arrived by then. */
const LAST = "last-";

function create(kubernetes: Kubernetes, name: string): Promise<Response> {
  const body = JSON.stringify({ metadata: { name }, data: { text: nextValue(DATA_BYTES) } });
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

/** Reports the mean times from a request to its response and to its watch event. */
export async function driveCreates(
  kubernetes: Kubernetes,
  clients: number,
  seconds: number,
): Promise<LoadReport> {
  const run = crypto.randomUUID();
  const first = await create(kubernetes, `first-${run}`);
  const { metadata } = (await first.json()) as KubernetesObject;
  const sentAtMs = new Map<string, number>();
  const events = timeEvents(kubernetes, metadata.resourceVersion, sentAtMs);
  const timesMs: number[] = [];
  const beginMs = performance.now();
  const client = async () => {
    while (performance.now() < beginMs + seconds * 1000) {
      const [name, startMs] = [`${run}-${sentAtMs.size}`, performance.now()];
      sentAtMs.set(name, startMs);
      const response = await create(kubernetes, name);
      await response.bytes();
      if (response.ok) timesMs.push(performance.now() - startMs);
    }
  };
  await Promise.all(Array.from({ length: clients }, client));
  await create(kubernetes, `${LAST}${run}`);
  const eventTimesMs = (await within(EVENT_MS_MAX, events)) ?? [];
  return {
    operations: timesMs.length,
    // A create counts as failed unless both its response and its event have arrived.
    errors: sentAtMs.size - Math.min(timesMs.length, eventTimesMs.length),
    metrics: { createMs: mean(timesMs), watchMs: mean(eventTimesMs) },
  };
}
