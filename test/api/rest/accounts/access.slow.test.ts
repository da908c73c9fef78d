/** The slow cases of `access.test.ts`. */
import { expect, onTestFinished, setSystemTime, test } from "bun:test";
import { guardedApi } from "./accounts";

test("closes a stream when its token expires", async () => {
  const { add, api } = await guardedApi();
  const expires_at = new Date(Date.now() + 3_600_000).toISOString();
  const { headers } = await add({ name: "brief", read: ["a/"], expires_at });
  const response = await api.handle(
    new Request("http://localhost/v1/watch?prefix=a/", { headers }),
  );
  expect(response.status).toBe(200);
  onTestFinished(() => setSystemTime());
  setSystemTime(Date.parse(expires_at) + 1);
  expect(await response.text()).toContain('"code":"forbidden"');
});

test("rejects accounts that would not fit in one log entry", async () => {
  const { admin, send } = await guardedApi();
  const prefixes = Array.from({ length: 100 }, (_, at) => `${at}`.padEnd(1_000, "x"));
  const add = async (name: string) => {
    const body = JSON.stringify({ name, read: prefixes, write: prefixes });
    return (await send("POST", "/v1/auth/accounts", { ...admin, body })).status;
  };
  for (let at = 0; at < 10; at++) expect(await add(`a${at}`)).toBe(200);
  expect(await add("b")).toBe(413);
  expect((await send("DELETE", "/v1/auth/accounts/a0", admin)).status).toBe(200);
  expect(await add("b")).toBe(200);
});
