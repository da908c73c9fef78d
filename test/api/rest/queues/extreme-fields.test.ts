import { expect, test } from "bun:test";
import { formatClaim, parseClaim } from "../../../../src/api/rest/queues/tokens";
import { queueApi } from "./queue-api";

test("extreme fields stop no node, also after a snapshot and a restart", async () => {
  const { add, claim, end, internalErrors, join, node } = queueApi();
  const century = `${100 * 365 * 24}h`;
  const codes = [];
  const note = (response) => codes.push(response.code ?? "ok");
  for (const id of ["a", "b", "c"]) note(await add(1, { id, once: century }));
  note(await add(1, { delay: century, priority: 9 }));
  const terms = { ttl: century, backoff: century, max_attempts: Number.MAX_SAFE_INTEGER };
  const jobs = [await claim(terms), await claim(terms), await claim(terms)];
  note(await end("renew", jobs[0]));
  const held = parseClaim(jobs[0].claim);
  const { work } = await join();
  for (const length of [2_000, 70_000, 700_000]) {
    const forged = { ...held.claim, id: "x".repeat(length), token: Number.MAX_SAFE_INTEGER };
    const job = { claim: formatClaim({ ...held, queue: "\xff", claim: forged }) };
    note(await end("complete", job));
    note(await end("renew", job));
    const { attempt, id, token } = forged;
    note(await work({ after: token, end: [{ id, token, attempt, outcome: "failed" }] }));
  }
  note(await end("complete", jobs[1], { keep: century, result: 1 }));
  note(await end("fail", jobs[2], { error: "" }));
  expect(new Set(codes)).toEqual(new Set(["ok", "claim_lost"]));
  await node.execute({ kind: "snapshot" });
  const keys = [...node.items.keys()];
  expect([...node.restart().items.keys()]).toEqual(keys);
  expect(internalErrors).toEqual([]);
});
