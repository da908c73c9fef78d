/** A write that is repeated with the same idempotency key is applied once (guarantee 3). */
import { expect } from "bun:test";
import { EVENT_MS_MAX } from "../../../support/timeouts";
import { ApiClient } from "../../harness/api-client";
import type { Cluster } from "../../harness/cluster";
import { eventually } from "../../harness/deadline";
import { repeated, type Workload } from "./workload";

const CLIENTS = 8;
const TIMES = 3;

/** Sends the same write to every node until each responds, and expects identical results. */
async function writeOften(cluster: Cluster, idempotencyKey: string): Promise<void> {
  const revisions = new Set<number>();
  for (let time = 0; time < TIMES; time++) {
    const revision = await eventually(`an answer to ${idempotencyKey}`, EVENT_MS_MAX, async () => {
      const client = new ApiClient(cluster.inTurn().apiPort);
      const reply = await client.set("retried", idempotencyKey, { idempotencyKey });
      client.close();
      return reply.ok ? reply.body.revision : null;
    });
    revisions.add(revision);
  }
  expect([idempotencyKey, revisions.size]).toEqual([idempotencyKey, 1]);
}

export function retriedWrites(cluster: Cluster): Workload {
  let writes = 0;
  return {
    steps: repeated(CLIENTS, () => writeOften(cluster, `write ${++writes}`)),
    progress: () => writes / CLIENTS,
    async verify() {
      expect((await cluster.read(cluster.inTurn(), "retried")).version).toBe(writes);
    },
  };
}
