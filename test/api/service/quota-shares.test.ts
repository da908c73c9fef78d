/** One account cannot fill the memory quota for the others, and cleaning up always works. */
import { expect, test } from "bun:test";
import { deleteTxn, setTxn } from "../../../src/model/single-key";
import { codeOf, command, testService, text } from "./test-service";

const QUOTA = 100_000;
const grant = () => command("grant", { lease: 0, ttlMs: 3_600_000 });
const open = () => command("openSession", { nonce: "a".repeat(11) });
const set = (key, value, idempotencyKey = null) =>
  command("txn", { ...setTxn(key, text(value)), idempotencyKey });
const remove = (key, idempotencyKey) => command("txn", { ...deleteTxn(key), idempotencyKey });

/** Three nodes. The accounts leaky and other may each write the keys that start with their name. */
async function start() {
  const { node, service } = testService({ nodes: 3, limits: { quotaBytes: QUOTA } });
  const as = (token) => (request) => service.call({ token }, request, { timeoutMs: 5000 });
  const add = async (name) => {
    const rights = { read: [name], write: [name], cluster: "none" };
    const authMethod = { kind: "token", expiresMs: null };
    return as((await as(null)({ kind: "addAccount", name, rights, authMethod })).token);
  };
  const [leaky, other] = [await add("leaky"), await add("other")];
  const { administrator } = await as(null)({ kind: "enableAuth", administrator: "admin" });
  const filled = () => {
    node.run(200);
    return node.projection.memoryUsage.dataBytes / QUOTA;
  };
  return { admin: as(administrator.token), filled, leaky, other };
}

const repeat = (count, call) => Promise.all(Array.from({ length: count }, (_, at) => call(at)));

test.each([
  ["leases", grant, true],
  ["sessions", open, true],
  ["results of overwrites", (at) => set("leaky", "", `${at}`), false],
  ["results of empty deletes", (at) => remove("leaky/absent", `${at}`), false],
])("an account that leaks %s leaves space for the others", async (_, leak, isFreed) => {
  const { admin, filled, leaky, other } = await start();
  await leaky(set("leaky/old", ""));
  const ends = await repeat(300, (at) => leaky(leak(at)).catch((error) => error));
  expect(ends.at(-1)).toMatchObject({
    code: "out_of_space",
    message: expect.stringContaining("this account exceed its share of the memory quota"),
  });
  expect(filled()).toBeWithin(0.79, 0.801);

  await other(grant());
  const session = await other(open());
  await other(set("other/1", "x".repeat(10_000), `${session}.0.1`));
  await leaky(remove("leaky/old", "cleanup"));
  await admin({ kind: "removeAccount", name: "leaky" });
  expect(filled() < 0.15).toBe(isFreed);
});

test("tiny keys can be deleted one by one, although their results exceed the quota", async () => {
  const { admin, filled, leaky } = await start();
  const ends = await repeat(900, (at) => codeOf(leaky(set(`leaky${at}`, ""))));
  expect([ends[499], ends.at(-1)]).toEqual(["ok", "out_of_space"]);
  await repeat(500, (at) => leaky(remove(`leaky${at}`, `${at}`)));
  expect(filled()).toBeGreaterThan(2);
  await admin(remove("leaky500", "own"));
  await admin({ kind: "removeAccount", name: "leaky" });
});
