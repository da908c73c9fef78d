/** Tests repeated writes with the same idempotency key (guarantee 3). */
import { expect, test } from "bun:test";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { ApiClient } from "../harness/api-client";
import { type Cluster, withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";

const KILLS = 3;
const CLIENTS = 8;
const TIMES = 3;

/** Sends the same write to every node until each responds, and expects identical results. */
async function writeOften(cluster: Cluster, idempotencyKey: string): Promise<void> {
  const revisions = new Set<number>();
  for (let time = 0; time < TIMES; time++) {
    const revision = await eventually(`an answer to ${idempotencyKey}`, EVENT_MS_MAX, async () => {
      const client = new ApiClient(cluster.inTurn().apiPort);
      const reply = await client.set("counted", idempotencyKey, { idempotencyKey });
      client.close();
      return reply.ok ? reply.body.revision : null;
    });
    revisions.add(revision);
  }
  expect([idempotencyKey, revisions.size]).toEqual([idempotencyKey, 1]);
}

test(`each write is sent ${TIMES} times while leaders are killed, and is applied once`, () =>
  withCluster({}, async (cluster) => {
    let isOver = false;
    const write = async (client: number): Promise<number> => {
      let writes = 0;
      while (!isOver) await writeOften(cluster, `client ${client}, write ${++writes}`);
      return writes;
    };
    const writing = Promise.all(Array.from({ length: CLIENTS }, (_, client) => write(client)));
    try {
      for (let kill = 0; kill < KILLS; kill++) await cluster.failOver();
    } finally {
      isOver = true;
    }
    const total = (await writing).reduce((sum, writes) => sum + writes, 0);
    expect((await cluster.read(cluster.inTurn(), "counted")).version).toBe(total);
  }));
