import { expect, test } from "bun:test";
import { queueApi } from "../../api/rest/queues/queue-api";
import { inspect } from "../../support/inspect";

test("forgets deleted queues that no listing covers", async () => {
  const { add, call, node, txn } = queueApi();
  const { queues } = inspect(node.simulated).projection;
  const mayBeInUse = queues.mayBeInUse.bind(queues);
  await add(1, { queue: "kept" });
  for (let round = 0; round < 20; round++) {
    await call("GET", "queues?prefix=kept");
    await add(1, { queue: `temporary${round}` });
    await txn({ delete_prefix: `temporary${round}/` });
  }
  const verified = new Set();
  queues.mayBeInUse = (name) => verified.add(name) && mayBeInUse(name);
  expect((await call("GET", "queues")).items).toMatchObject([{ queue: "kept" }]);
  expect(verified.size).toBeLessThanOrEqual(3);
});
