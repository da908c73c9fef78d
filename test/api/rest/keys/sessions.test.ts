/** `POST /v1/sessions`, and who may use a session. */
import { expect, test } from "bun:test";
import { guardedApi } from "../accounts/accounts";
import { testApi } from "../test-api";

test("a follower opens sessions with different IDs", async () => {
  const { send } = testApi({ nodes: 3 });
  const [first, second] = [await send("POST", "/v1/sessions"), await send("POST", "/v1/sessions")];
  expect(first.json().slots).toBe(1024);
  expect(first.json().session).not.toBe(second.json().session);
  expect((await send("GET", "/v1/log")).json().items.at(-1).command).toBe("OPEN SESSION");
});

test("a key of an unknown session writes nothing and has an unknown outcome", async () => {
  const { send } = testApi();
  const headers = { "Idempotency-Key": "bs1-9-AAAAAAAAAAA.0.1" };
  const response = await send("PUT", "/v1/kv/name", { headers, body: "1" });
  expect(response.json()).toMatchObject({ code: "session_expired", outcome: "unknown" });
  expect((await send("GET", "/v1/kv/name")).status).toBe(404);
});

test("a session is shared with related accounts and administrators only", async () => {
  const { add, admin, send } = await guardedApi();
  const account = (name, prefix) => add({ name, read: [prefix], write: [prefix] });
  const [owner, related] = [await account("owner", "a/"), await account("related", "a/")];
  const unrelated = await account("unrelated", "b/");
  expect((await send("POST", "/v1/sessions")).status).toBe(401);
  const { session } = (await send("POST", "/v1/sessions", owner)).json();
  const set = ({ headers }, key, sequence) =>
    send("PUT", `/v1/kv/${key}`, {
      headers: { ...headers, "Idempotency-Key": `${session}.0.${sequence}` },
      body: "1",
    });
  const first = await set(owner, "a/1", 1);
  expect(first.status).toBe(200);
  expect((await set(unrelated, "b/1", 2)).json().code).toBe("session_expired");
  expect((await set(unrelated, "a/1", 1)).json().code).toBe("forbidden");
  for (const caller of [owner, related, admin]) {
    expect((await set(caller, "a/1", 1)).text).toBe(first.text);
  }
});

test("an account without write access can use its own session for leases", async () => {
  const { add, send } = await guardedApi();
  const reader = await add({ name: "reader", read: ["a/"], write: [] });
  const { session } = (await send("POST", "/v1/sessions", reader)).json();
  const headers = { ...reader.headers, "Idempotency-Key": `${session}.0.1` };
  const grant = () => send("POST", "/v1/leases", { headers, body: '{"ttl":"1m"}' });
  const first = await grant();
  expect([first.status, (await grant()).text]).toEqual([200, first.text]);
});
