/** The rights of a lock request that waits. */
import { expect, test } from "bun:test";
import { until } from "../../../support/until";
import { guardedApi } from "./accounts";

test("a waiter that has lost the right to write does not get the lock", async () => {
  const records = [];
  const { add, admin, node, send } = await guardedApi((record) => records.push(record));
  const deployer = await add({ name: "deployer", read: ["deploy/"], write: ["deploy/"] });
  const body = '{"ttl":"1m"}';
  const { token } = (await send("POST", "/v1/locks/deploy", { ...admin, body })).json();
  const waiting = send("POST", "/v1/locks/deploy?wait=1m", { ...deployer, body });
  await until(() => node.watchCount === 1);
  const rights = JSON.stringify({ read: ["deploy/"], write: [], cluster: "none" });
  const changed = await send("PUT", "/v1/auth/accounts/deployer", { ...admin, body: rights });
  expect(changed.status).toBe(200);
  await send("DELETE", `/v1/locks/deploy?token=${token}`, admin);
  expect((await waiting).status).toBe(403);
  expect(records).toContainEqual(
    expect.objectContaining({ account: "deployer", code: "forbidden", of: [expect.any(String)] }),
  );
});
