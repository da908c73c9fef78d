/** Users and roles in snapshots. Authentication must never end up off or wider. */
import { expect, test } from "bun:test";
import { createAccountBuckets, readAccounts } from "../../../../src/api/etcd/snapshot/accounts";
import { BoltReader } from "../../../../src/api/etcd/snapshot/bolt-reader";
import type { BoltBuckets } from "../../../../src/api/etcd/snapshot/bolt-writer";
import { encodeRecord } from "../../../../src/api/etcd/snapshot/database";
import { type Access, type Account, compareNames } from "../../../../src/model/account";
import { ACCOUNTS_MAX } from "../../../../src/model/limits";
import { accountId, type Key, revision } from "../../../../src/model/types";
import { UNUSUAL_NAMES } from "../../../support/account-names";
import { bytes } from "../test-calls";
import { fileOf, importSnapshot, writeBolt, writeSnapshot } from "./files";

const bcrypt = (cost = 10) => `$2a$${cost}$${"a".repeat(53)}`;
const [READ, WRITE] = [0, 1];

const user = (name: string, hash: string, ...roles: string[]) => ({
  key: bytes(name),
  value: encodeRecord("User", {
    name: bytes(name),
    password: bytes(hash),
    roles: roles.map(bytes),
    options: null,
  }),
});
function role(name: string, ...permissions: [type: number, key: string, end: string][]) {
  const keyPermission = permissions.map(([permType, key, end]) => ({
    permType,
    key: bytes(key),
    range_end: bytes(end),
  }));
  return { key: bytes(name), value: encodeRecord("Role", { name: bytes(name), keyPermission }) };
}
const flag = (value: number, name = "authEnabled") => ({
  auth: () => [{ key: bytes(name), value: Uint8Array.of(value) }],
});
const ROOT = user("root", bcrypt(), "root");

function read(buckets: BoltBuckets) {
  const warnings: string[] = [];
  const database = new BoltReader(fileOf(writeBolt(buckets)));
  return { ...readAccounts(database, (warning) => warnings.push(warning)), warnings };
}

test("imports users and roles, and lists what it leaves out", () => {
  const { accounts, isEnabled, roles, warnings } = read({
    ...flag(1),
    authRoles: () => [
      role("app", [READ, "a", "b"], [WRITE, "a", "b"], [READ, "k", ""], [WRITE, "x", "\0"]),
      role("backwards", [READ, "z", "a"]),
      role("team\xff", [WRITE, "\0", "\0"]),
    ],
    authUsers: () => [
      user("ann", bcrypt(), "app", "team\xff"),
      user("kube", "", "app"),
      user("new\nline\xff", bcrypt(), "root"),
      ROOT,
      user("slow", bcrypt(20)),
    ],
  });
  expect(isEnabled).toBeTrue();
  expect(roles).toMatchObject([
    {
      name: "app",
      cluster: "none",
      permissions: [
        { key: "a", end: "b", access: "readwrite" },
        { key: "k", end: null, access: "read" },
        { key: "x", end: "", access: "write" },
      ],
    },
    { name: "backwards", permissions: [] },
  ]);
  expect(accounts).toMatchObject([
    { name: "ann", roles: ["app"], read: [], write: [], authMethod: { hash: bcrypt() } },
    { name: "kube", authMethod: { kind: "certificate" } },
    { name: "root", roles: ["root"] },
    { name: "slow", authMethod: { hash: expect.stringMatching(/^\$2a\$00/) } },
  ]);
  expect(warnings.map((warning) => warning.split(": ")[0])).toEqual([
    'the role "team\ufffd" is not imported',
    'the user "new\\nline\ufffd" is not imported',
    "the user slow is imported without a password",
  ]);
});

test("leaves out a permission with an empty key, which grants nothing in etcd", () => {
  const { roles, warnings } = read({
    ...flag(0),
    authRoles: () => [role("app", [READ, "", "\0"], [WRITE, "", "z"], [READ, "k", ""])],
  });
  expect(roles?.[0]?.permissions).toMatchObject([{ key: "k", end: null }]);
  expect(warnings).toEqual([expect.stringMatching(/role app .* empty key/)]);
});

test("says so if there are users but authentication is off", () => {
  expect(read({ ...flag(0), authUsers: () => [ROOT] })).toMatchObject({
    isEnabled: false,
    warnings: [expect.stringContaining("authentication is off")],
  });
});

const many = Array.from({ length: ACCOUNTS_MAX + 1 }, (_, at) => user(`u${at + 1000}`, ""));
test.each<[RegExp, BoltBuckets]>([
  [
    /no user with the role root/,
    { ...flag(1), authUsers: () => [user("r\xff", bcrypt(), "root")] },
  ],
  [/whether authentication is on/, flag(3)],
  [/whether authentication is on/, flag(1, "authEnablec")],
  [/whether authentication is on/, {}],
  [/at most 1000 accounts/, { ...flag(0), authUsers: () => many }],
  [/unknown permission/, { ...flag(0), authRoles: () => [role("r", [7, "a", ""])] }],
])("refuses file %#: %p", (cause, buckets) => {
  expect(() => read(buckets)).toThrow(cause);
});

const account = (id: number, name: string, more: Partial<Account>): Account => ({
  id: accountId(id),
  name,
  read: [],
  write: [],
  cluster: "none",
  authMethod: { kind: "password", hash: bcrypt() },
  ...more,
});
const OWN: Access = {
  isEnabled: true,
  lastId: accountId(4),
  accounts: [
    account(1, "admin", { cluster: "administer" }),
    account(2, "bot", { authMethod: { kind: "token", hash: "h", expiresMs: null } }),
    account(3, "ann", { read: ["" as Key, "a/" as Key], write: ["a/" as Key], cluster: "operate" }),
    account(4, "eve", { authMethod: { kind: "password", hash: "$argon2id$v=19$x" } }),
  ],
  roles: [{ name: "ann-own", permissions: [], cluster: "none" }],
};

test("exports own rights as a role, and no account that etcd cannot authenticate", () => {
  const { accounts, isEnabled, roles, warnings } = read(createAccountBuckets(OWN));
  expect(isEnabled).toBeTrue();
  expect(accounts.map(({ name, roles }) => `${name}:${roles}`)).toEqual([
    "admin:root",
    "ann:ann-own-2",
    "eve:",
  ]);
  expect(roles?.map(({ permissions }) => permissions)).toMatchObject([
    [],
    [
      { key: "\0", end: "", access: "read" },
      { key: "a/", end: "a0", access: "readwrite" },
    ],
  ]);
  expect(warnings).toEqual([expect.stringContaining("eve is imported without a password")]);
});

test("Balsa's own snapshot restores all accounts as they were", () => {
  const image = { compactedRevision: revision(0), leases: [], timeMs: 5, versions: () => [] };
  const { store } = importSnapshot(writeSnapshot({ ...image, access: OWN }));
  expect(store.access.access).toEqual(OWN);
});

test("every name survives both moves, with the role for its own rights", () => {
  const names = [...UNUSUAL_NAMES, "..", `x${"😀".repeat(60)}`];
  const accounts = names.map((name, at) =>
    account(at + 1, name, { roles: [name], read: ["a" as Key] }),
  );
  const roles = names.map((name) => ({ name, permissions: [], cluster: "none" as const }));
  const moved = read(createAccountBuckets({ ...OWN, isEnabled: false, accounts, roles }));
  expect(moved.accounts.map(({ name }) => name)).toEqual(names.toSorted(compareNames));
  for (const { name, roles: held } of moved.accounts) {
    expect(held).toHaveLength(2);
    expect(held).toContain(name);
  }
});

test("an import has level 6 only if a name needs it", () => {
  const image = { compactedRevision: revision(0), leases: [], timeMs: 5, versions: () => [] };
  const levelOf = (name: string) => {
    const access = { ...OWN, accounts: [account(1, name, { roles: ["root"] })] };
    return importSnapshot(writeSnapshot({ ...image, access })).store.level;
  };
  expect([levelOf("ann"), levelOf("team/ann")]).toEqual([5, 6]);
});
