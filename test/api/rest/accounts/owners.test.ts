/** Leases and idempotency keys belong to an account and to those related to it. */
import { expect, test } from "bun:test";
import { guardedApi } from "./accounts";

async function threeAccounts() {
  const api = await guardedApi();
  const add = (name, prefix) => api.add({ name, read: [prefix], write: [prefix] });
  const accounts = { owner: await add("owner", "a/"), related: await add("related", "a/") };
  return { ...api, ...accounts, unrelated: await add("unrelated", "b/") };
}

test("only related accounts and administrators can use a lease without keys", async () => {
  const { admin, send, owner, related, unrelated } = await threeAccounts();
  const { lease } = (await send("POST", "/v1/leases", { ...owner, body: '{"ttl":"1m"}' })).json();
  const path = `/v1/leases/${lease}`;
  const many = JSON.stringify({ leases: [lease] });
  for (const response of [
    await send("PUT", path, unrelated),
    await send("POST", "/v1/leases/renew", { ...unrelated, body: many }),
    await send("PUT", `/v1/kv/b/1?lease=${lease}`, { ...unrelated, body: "1" }),
    await send("POST", "/v1/locks/b/lock", { ...unrelated, body: JSON.stringify({ lease }) }),
    await send("DELETE", path, unrelated),
  ]) {
    expect(response.status).toBe(403);
  }
  for (const caller of [owner, related, admin]) {
    expect((await send("PUT", path, caller)).status).toBe(200);
  }
  expect((await send("GET", path, unrelated)).text).not.toContain("owner");
  expect((await send("DELETE", path, related)).status).toBe(200);
});

test("an idempotency key is shared with a successor, but not with other accounts", async () => {
  const { admin, send, owner, related, unrelated } = await threeAccounts();
  const set = ({ headers }, key) =>
    send("PUT", `/v1/kv/${key}`, { headers: { ...headers, "Idempotency-Key": "one" }, body: "1" });
  expect((await set(unrelated, "b/1")).status).toBe(200);
  const first = await set(owner, "a/1");
  expect(first.status).toBe(200);
  expect((await send("DELETE", "/v1/auth/accounts/owner", admin)).status).toBe(200);
  expect((await set(related, "a/1")).text).toBe(first.text);
});

test("the log shows a set with a lease like any other set", async () => {
  const { admin, send } = await guardedApi();
  const { lease } = (await send("POST", "/v1/leases", { ...admin, body: '{"ttl":"1m"}' })).json();
  const { index } = (await send("PUT", `/v1/kv/a?lease=${lease}`, { ...admin, body: "1" })).json();
  const { items } = (await send("GET", `/v1/log?from=${index}`, admin)).json();
  expect(items[0]).toMatchObject({ command: "SET a", key: "a", took_effect: true });
});
