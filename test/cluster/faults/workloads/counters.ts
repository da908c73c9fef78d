/** Counters that must count every increment exactly once (guarantee 3). */
import { expect } from "bun:test";
import { createClient } from "../../../../src/client";
import { increment } from "../../../client/keys/counter";
import type { Cluster } from "../../harness/cluster";
import { endpointsOf } from "../../harness/steady-writes";
import { clientOf, type Workload } from "./workload";

const SWAPPING_CLIENTS = 4;
const INCREMENTING_CLIENTS = 100;

async function expectOnEveryNode(cluster: Cluster, key: string, count: number): Promise<void> {
  for (const endpoint of endpointsOf(cluster.nodes)) {
    const item = await createClient({ endpoints: [endpoint] }).get(key);
    expect(item).toMatchObject({ value: count, version: count });
  }
}

/** Clients increment one key with compare-and-swap. */
export function swappedCounter(cluster: Cluster): Workload {
  let total = 0;
  const clients = Array.from({ length: SWAPPING_CLIENTS }, (_, at) => clientOf(cluster, at));
  return {
    steps: clients.map((client) => () => increment(client, "swapped").then(() => total++)),
    progress: () => total / SWAPPING_CLIENTS,
    async verify(kills) {
      console.log(`${total} increments with compare-and-swap`);
      expect(total).toBeGreaterThan(kills * SWAPPING_CLIENTS);
      await expectOnEveryNode(cluster, "swapped", total);
    },
  };
}

/** Clients call `increment` on one key, and each value is returned once. */
export function incrementedCounter(cluster: Cluster): Workload {
  const values: number[] = [];
  const clients = Array.from({ length: INCREMENTING_CLIENTS }, (_, at) => clientOf(cluster, at));
  return {
    steps: clients.map((client) => async () => values.push(await client.increment("incremented"))),
    progress: () => values.length / (3 * INCREMENTING_CLIENTS),
    async verify() {
      console.log(`${values.length} increments by ${INCREMENTING_CLIENTS} clients`);
      expect(values.sort((a, b) => a - b)).toEqual(values.map((_, at) => at + 1));
      await expectOnEveryNode(cluster, "incremented", values.length);
    },
  };
}
