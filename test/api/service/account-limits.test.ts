/** Every limit on an account or role accepts the largest allowed size and rejects the next one. */
import { expect, test } from "bun:test";
import * as limits from "../../../src/model/limits";
import { createCryptography } from "../../../src/platform/cryptography";
import { codeOf, testService } from "./test-service";

const { ACCOUNT_NAME_BYTES_MAX, ACCOUNT_PREFIXES_MAX, SHORT_KEY_BYTES_MAX } = limits;
const word = (length: number) => "k".repeat(length);
const words = (length: number) => Array.from({ length }, (_, at) => `${at}`);
const permission = (key: string, end: string | null = null) => ({ key, end, access: "read" });
const rightsOf = (rights: object) => ({ read: [], write: [], cluster: "none", ...rights });

const account = (rights: object, fields = {}) => ({
  ...{ kind: "addAccount", name: "a", rights: rightsOf(rights) },
  ...{ authMethod: { kind: "certificate" }, ...fields },
});
const role = (permissions: readonly object[], name = "r") => ({
  ...{ kind: "setRole", name, cluster: "none", permissions },
});
const password = (length: number) => ({ authMethod: { kind: "password", password: word(length) } });

function service() {
  const cryptography = { ...createCryptography(), hashPassword: async () => "hash" };
  return testService({ cryptography });
}

test.each([
  ["an account's name", ACCOUNT_NAME_BYTES_MAX, (size) => account({}, { name: word(size) })],
  ["a password", limits.PASSWORD_LENGTH_MAX, (size) => account({}, password(size))],
  ["prefixes to read", ACCOUNT_PREFIXES_MAX, (size) => account({ read: words(size) })],
  ["prefixes to write", ACCOUNT_PREFIXES_MAX, (size) => account({ write: words(size) })],
  ["a prefix", SHORT_KEY_BYTES_MAX, (size) => account({ write: [word(size)] })],
  ["a role's name", ACCOUNT_NAME_BYTES_MAX, (size) => role([], word(size))],
  ["a permission's key", SHORT_KEY_BYTES_MAX, (size) => role([permission(word(size))])],
  ["a permission's end", SHORT_KEY_BYTES_MAX, (size) => role([permission("a", word(size))])],
  [
    "permissions",
    limits.ROLE_PERMISSIONS_MAX,
    (size) => role(words(size).map((key) => permission(key))),
  ],
])("the limit on %s is exact", async (_, max, requestOf) => {
  const { call } = service();
  expect(await codeOf(call(requestOf(max + 1)))).toMatch(/^(invalid_request|too_large)$/);
  expect(await codeOf(call(requestOf(max)))).toBe("ok");
});

test("a change of accounts is attempted 32 times while others change them too", async () => {
  const { call, node } = service();
  let conflicts = 0;
  node.on("access", (_, proceed) =>
    conflicts-- > 0 ? { kind: "refused", reason: "accessChanged" } : proceed(),
  );
  conflicts = 32;
  expect(await codeOf(call(account({})))).toBe("access_conflict");
  conflicts = 31;
  expect(await codeOf(call(account({})))).toBe("ok");
});

test("roles and permissions are sorted, and those of one span are combined", async () => {
  const { call } = service();
  const write = { ...permission("b"), access: "write" };
  await call(
    role([permission("c"), permission("c"), permission("b"), write, permission("b", "c")], "z"),
  );
  for (const name of ["m", "zz", "a"]) await call(role([], name));
  const { roles } = await call({ kind: "accounts" });
  expect(roles.map(({ name }) => name)).toEqual(["a", "m", "z", "zz"]);
  expect(roles[2].permissions).toEqual([
    { ...write, access: "readwrite" },
    permission("b", "c"),
    permission("c"),
  ]);
});

test("accounts that are added concurrently cost one hash each", async () => {
  let hashes = 0;
  const hashPassword = async () => `hash ${++hashes}`;
  const { call } = testService({ cryptography: { ...createCryptography(), hashPassword } });
  await Promise.all(words(5).map((name) => call(account({}, { name, ...password(8) }))));
  expect(hashes).toBe(5);
});

test("a slow hash delays no other change, and a refused name costs none", async () => {
  const slow = Promise.withResolvers<string>();
  let hashes = 0;
  const hashPassword = async () => (++hashes > 2 ? slow.promise : "hash");
  const { call } = testService({ cryptography: { ...createCryptography(), hashPassword } });
  for (const name of ["kept", "removed"]) await call(account({}, { name, ...password(8) }));
  await expect(call(account({}, { name: "kept", ...password(8) }))).rejects.toThrow("kept");
  expect(hashes).toBe(2);
  const change = call({ kind: "setPassword", name: "kept", password: "another one" });
  await call({ kind: "removeAccount", name: "removed" });
  slow.resolve("new hash");
  expect(await change).toMatchObject({ account: { name: "kept" } });
});
