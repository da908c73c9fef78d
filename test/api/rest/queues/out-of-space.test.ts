/** Claims and their endings under an alarm, on a full disk and at a full quota. */
import { expect, test } from "bun:test";
import { queueApi } from "./queue-api";

const alarm = (node, isActive) =>
  node.commit({ op: "alarm", alarm: { kind: "noSpace", member: 1 }, isActive });

async function fill({ add, txn }) {
  for (let size = 64_000, at = 0; size >= 1; at++) {
    const { code } = await txn({ set: `fill/${at}`, value: "x".repeat(size) });
    if (code === "out_of_space") size >>= 1;
  }
  expect(await add(1)).toMatchObject({ status: 507 });
}

test("renews a claim under the NOSPACE alarm, as it does a lease", async () => {
  const { add, claim, end, node } = queueApi();
  await add(1);
  const job = await claim();
  await alarm(node, true);
  expect(await end("renew", job)).toEqual({ ttl_ms: 30_000 });
});

test("keeps the result of a completion that is repeated after the alarm", async () => {
  const { add, claim, end, find, node } = queueApi();
  await add(1);
  const job = await claim();
  const fields = { result: 7, keep: "1h", then: [{ set: "x", value: 1 }] };
  await alarm(node, true);
  expect(await end("complete", job, fields, "k")).toMatchObject({ status: 507 });
  await alarm(node, false);
  expect(await end("complete", job, fields, "k")).not.toHaveProperty("result_error");
  await end("complete", job, fields, "other");
  expect(await find(job.id)).toMatchObject({ state: "completed", result: 7 });
});

test("the repeat of a lean completion gets the same response", async () => {
  const made = queueApi({ limits: { quotaBytes: 200_000 } });
  await made.add(1);
  await made.txn({ set: "old", value: 1 });
  await fill(made);
  const job = await made.claim();
  const fields = { result: "x".repeat(5_000), keep: "1h", then: [{ delete: "old" }] };
  expect(await made.end("complete", job, fields, "k")).toMatchObject({
    state: "completed",
    result_error: "out_of_space",
  });
  expect(await made.end("complete", job, fields, "k")).toMatchObject({
    state: "completed",
    result_error: "out_of_space",
  });
});

test("a full disk delays a result instead of discarding it, and claims are renewed", async () => {
  const { add, claim, end, node, txn } = queueApi();
  await add(1);
  const job = await claim({ ttl: "1h" });
  const { disk } = node.simulated;
  disk.capacityBytes = disk.usedBytes;
  let refusal = {};
  for (let at = 0; at < 50 && refusal.status !== 507; at++) {
    refusal = await txn({ set: "fill", value: "x".repeat(at === 0 ? 10 : 500) });
  }
  expect(refusal.detail).toContain("deletes still work");
  const renewed = await end("renew", job);
  const completed = await end("complete", job, { result: 1, keep: "1h" });
  expect({ renewed, completed }).toMatchObject({
    renewed: { ttl_ms: 3_600_000 },
    completed: { status: 507 },
  });
});
