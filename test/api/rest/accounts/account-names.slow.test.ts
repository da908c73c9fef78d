/** The names of accounts and roles can be any text, as in etcd. */
import { expect, test } from "bun:test";
import { encodeLogin } from "../../../../src/api/service/auth/secrets";
import { formatName } from "../../../../src/base/control-characters";
import { createClient } from "../../../../src/client";
import { ACCOUNT_NAME_BYTES_MAX } from "../../../../src/model/limits";
import { createCryptography } from "../../../../src/platform/cryptography";
import { UNUSUAL_NAMES } from "../../../support/account-names";
import { credentialsOf, ours } from "../../../support/certificates";
import { testEtcd } from "../../etcd/test-calls";
import { codeOf, testService } from "../../service/test-service";
import { serve } from "../test-server";

const NO_RIGHTS = { read: [], write: [], cluster: "none" } as const;
const addAccount = (name: string, password?: string) => ({
  ...{ kind: "addAccount", name, rights: NO_RIGHTS },
  authMethod: password === undefined ? { kind: "certificate" } : { kind: "password", password },
});

test("every route manages exactly the account or role that it names", async () => {
  const { accounts } = createClient({ endpoints: [serve().server.address] });
  for (const name of UNUSUAL_NAMES) {
    expect((await accounts.add({ name, certificate: true })).name).toBe(name);
    expect((await accounts.setRole(name, {})).name).toBe(name);
    expect(await accounts.grantRole(name, name)).toMatchObject({ name, roles: [name] });
  }
  expect((await accounts.list()).items.map(({ name }) => name)).toEqual(UNUSUAL_NAMES);
  for (const name of UNUSUAL_NAMES) {
    expect(await accounts.grant(name, NO_RIGHTS)).toMatchObject({ name, roles: [name] });
    expect(await accounts.revokeRole(name, name)).toMatchObject({ name, roles: [] });
    expect(await accounts.removeRole(name)).toEqual({ name, removed: true });
    expect(await accounts.remove(name)).toEqual({ name, removed: true });
  }
  expect((await accounts.listRoles()).items).toEqual([]);
});

test("refuses names that are too long, or that a URL cannot hold", async () => {
  const { accounts } = createClient({ endpoints: [serve().server.address] });
  await accounts.setRole("kept", {});
  const tooLong = `${"é".repeat(ACCOUNT_NAME_BYTES_MAX / 2)}x`;
  for (const name of ["", ".", "..", "\ud800", tooLong]) {
    expect(await codeOf(accounts.add({ name }))).toBe("invalid_request");
    expect(await codeOf(accounts.setRole(name, {}))).toBe("invalid_request");
  }
  // A URL parser would turn this path into that of the role itself.
  expect(await codeOf(accounts.revokeRole("..", "kept"))).toBe("invalid_request");
  expect((await accounts.listRoles()).items).toHaveLength(1);
});

test("etcd's API accepts all names, and lists them in the order of their bytes", async () => {
  const { call } = testEtcd();
  const names = [...UNUSUAL_NAMES, ".", ".."];
  await call("/etcdserverpb.Auth/UserAdd", { name: "all", options: { no_password: true } });
  for (const name of names) {
    await call("/etcdserverpb.Auth/UserAdd", { name, options: { no_password: true } });
    await call("/etcdserverpb.Auth/RoleAdd", { name });
    await call("/etcdserverpb.Auth/UserGrantRole", { user: "all", role: name });
  }
  const sorted = names.toSorted((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
  expect((await call("/etcdserverpb.Auth/UserGet", { name: "all" })).roles).toEqual(sorted);
  expect((await call("/etcdserverpb.Auth/RoleList", {})).roles).toEqual(sorted);
  await call("/etcdserverpb.Auth/UserDelete", { name: "all" });
  expect((await call("/etcdserverpb.Auth/UserList", {})).users).toEqual(sorted);
});

test("a client certificate signs in as the account with exactly its common name", async () => {
  const server = credentialsOf({ hosts: ["127.0.0.1"] });
  const tls = { certificate: { credentials: server, onRenewed() {} }, acceptsPlain: false };
  const endpoints = [serve("127.0.0.1", tls).server.address];
  const accountsOf = (name: string) => {
    const { cert, key } = credentialsOf({ name, isServer: false });
    return createClient({ endpoints, ca: ours.certificate, cert, key }).accounts;
  };
  const names = ["system:kube-apiserver", "team/app", ' Doe, "J" + 名\\', "*.example.org"];
  const admin = accountsOf("admin");
  for (const name of [...names, "root"]) await admin.add({ name, certificate: true });
  await admin.enable();
  for (const name of names) expect((await accountsOf(name).own()).account?.name).toBe(name);
  expect(await codeOf(accountsOf("root\0x").own())).toBe("unauthenticated");
});

/** Stores passwords unhashed, which keeps the tests fast. */
function withPlainPasswords() {
  const cryptography = {
    ...createCryptography(),
    hashPassword: async (password: string) => password,
    verifyPassword: async (password: string, hash: string) => password === hash,
  };
  const failures: unknown[] = [];
  const onFailedSignIns = ({ account, reason }) => failures.push([account, reason]);
  const { call, service } = testService({ cryptography, onFailedSignIns });
  const nameOf = (token: string) =>
    service.call({ token }, { kind: "ownAccount" }, { timeoutMs: 1000 }).then(
      (own) => own?.name,
      ({ code }) => code,
    );
  return { call, failures, nameOf };
}

test("Basic authentication allows colons in both the name and the password", async () => {
  const { call, failures, nameOf } = withPlainPasswords();
  const logins = [
    { name: "system", password: "node:1" },
    { name: "system:node", password: "2:x" },
    { name: ":é:", password: ":" },
  ];
  for (const { name, password } of logins) await call(addAccount(name, password));
  // One login is first used before authentication is on.
  expect(await nameOf(encodeLogin(logins[1]))).toBe("system:node");
  await call({ kind: "enableAuth", administrator: "admin" });
  for (const login of logins) expect(await nameOf(encodeLogin(login))).toBe(login.name);
  expect(failures).toEqual([]);
  expect(await nameOf(btoa("system:node:3"))).toBe("unauthenticated");
  expect(failures).toEqual([["system:node", "wrong password"]]);
});

test("etcd's sign-in never confuses logins that differ only in where the name ends", async () => {
  const { call, nameOf } = withPlainPasswords();
  await call(addAccount("a", "b:c"));
  await call(addAccount("a:b", "c"));
  await call(addAccount("x", "other"));
  await call(addAccount("x:y", "z"));
  await call({ kind: "enableAuth", administrator: "admin" });
  const signIn = (name: string, password: string) => call({ kind: "signIn", name, password });
  expect(await nameOf(await signIn("a", "b:c"))).toBe("a");
  expect(await nameOf(await signIn("a:b", "c"))).toBe("a:b");
  expect(await codeOf(signIn("x", "y:z"))).toBe("unauthenticated");
});

test("a displayed name is plain, or a JSON string without invisible characters", () => {
  for (const name of ["ann", "system:node/é", "<b>"]) expect(formatName(name)).toBe(name);
  for (const name of ["a b", "a,b", "(others)", '"a"', "a\n\x1b\x9b", "\u202e\u00a0\u{e0041}"]) {
    expect(formatName(name)).toMatch(/^"[ -~]+"$/);
    expect(JSON.parse(formatName(name))).toBe(name);
  }
});
