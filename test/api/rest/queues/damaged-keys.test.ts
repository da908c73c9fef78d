/** A write by hand in a queue's folders does not stop the recovery of other jobs. */
import { expect, test } from "bun:test";
import { workerId } from "../../../store/kv/queue/queue-state";
import { queueApi } from "./queue-api";

test("recovers a dead worker's jobs although its first claim has no value", async () => {
  const { add, claim, join, node, txn } = queueApi();
  for (const id of ["a", "b"]) await add(id, { id });
  const { lease, work } = await join();
  await work();
  await txn({ delete: "q/jobs/a" });
  await node.revoke(lease);
  expect(await claim({ backoff: "0s" })).toMatchObject({ id: "b" });
});

test("a second state of one job does not block the recovery of a queue", async () => {
  const { add, post, txn } = queueApi();
  await add(1, { id: "a" });
  await add(2, { id: "b" });
  await txn(...[1, 2].map((at) => ({ set: `q/active/${workerId(at)}/a`, value: { attempts: 1 } })));
  expect(await post("jobs/claim", { queue: "q", ttl: "1m" })).toMatchObject({ job: {} });
});
