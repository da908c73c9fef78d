/** The parts of etcd's Auth service that `etcdctl` does not reach. */
import { expect, test } from "bun:test";
import { findExcessCount } from "../../../src/model/access-limits";
import { ACCOUNT_ROLES_MAX, ROLE_PERMISSIONS_MAX, ROLES_MAX } from "../../../src/model/limits";
import { BCRYPT_COST_MAX, isBcrypt } from "../../../src/model/password-hash";
import { createCryptography } from "../../../src/platform/cryptography";
import { bytes, testEtcd } from "./test-calls";

const USER_ADD = "/etcdserverpb.Auth/UserAdd";
const GRANT = "/etcdserverpb.Auth/RoleGrantPermission";
const hashOf = (password: string) => Bun.password.hash(password, { algorithm: "bcrypt", cost: 4 });

test("stores a hashed password as it is, unless its cost is too high", async () => {
  const { call, node, refusal } = testEtcd();
  const hash = await hashOf("secret");
  await call(USER_ADD, { name: "ann", hashedPassword: btoa(hash) });
  expect(node.projection.access.named("ann")?.authMethod).toEqual({ kind: "password", hash });
  const costly = btoa(hash.replace("04", `${BCRYPT_COST_MAX + 1}`));
  expect(await refusal(USER_ADD, { name: "bob", hashedPassword: costly })).toBe(
    "3 etcdserver: the bcrypt cost is 15, but must be from 4 to 14",
  );
  expect(await refusal(USER_ADD, { name: "bob", hashedPassword: btoa("x") })).toEndWith(
    "not a bcrypt hash",
  );
});

test("verifies bcrypt as etcd does, and never a hash that is too costly", async () => {
  const { hashPassword, verifyPassword } = createCryptography();
  const long = "x".repeat(72);
  const hash = (await hashOf(long)).replace("$2b$", () => "$2a$");
  expect(await verifyPassword(`${long} and more`, hash)).toBeTrue();
  expect(await verifyPassword("x", hash)).toBeFalse();
  expect(
    await verifyPassword(
      long,
      hash.replace("$04$", () => "$31$"),
    ),
  ).toBeFalse();
  expect(isBcrypt(await hashPassword(long, "bcrypt"))).toBeTrue();
  expect(isBcrypt(await hashPassword(`${long}x`, "bcrypt"))).toBeFalse();
});

test("rejects a missing or empty permission with the errors of etcd 3.5", async () => {
  const { call, refusal } = testEtcd();
  await call("/etcdserverpb.Auth/RoleAdd", { name: "r" });
  expect(await refusal(GRANT, { name: "r" })).toBe("3 etcdserver: permission not given");
  for (const perm of [{}, { key: bytes("b"), range_end: bytes("a") }]) {
    expect(await refusal(GRANT, { name: "r", perm })).toBe("3 etcdserver: invalid auth management");
  }
});

test("refuses an empty password for the last administrator", async () => {
  const { call, node, service } = testEtcd();
  const hashedPassword = btoa(await hashOf("secret"));
  for (const name of ["root", "ann"]) {
    await call(USER_ADD, { name, hashedPassword });
    await call("/etcdserverpb.Auth/UserGrantRole", { user: name, role: "root" });
  }
  await call("/etcdserverpb.Auth/AuthEnable", {});
  const root = { account: node.projection.access.named("root")?.id };
  const clear = (name: string) =>
    service.call(root, { kind: "setPassword", name, hash: null }, { timeoutMs: 1000 });
  await clear("ann");
  await service.call(root, { kind: "removeAccount", name: "ann" }, { timeoutMs: 1000 });
  expect(await clear("root").catch((error) => error)).toMatchObject({ reason: "noAdministrator" });
});

test("limits the roles, their permissions and the roles of an account", () => {
  const many = (count: number) => Array(count).fill({ permissions: [] });
  const excess = (part: object) => findExcessCount({ accounts: [], ...part } as never);
  expect(excess({ roles: many(ROLES_MAX) })).toBeNull();
  expect(excess({ roles: many(ROLES_MAX + 1) })).toStartWith("a cluster has at most");
  expect(excess({ roles: [{ permissions: many(ROLE_PERMISSIONS_MAX + 1) }] })).toStartWith(
    "a role",
  );
  expect(excess({ accounts: [{ roles: many(ACCOUNT_ROLES_MAX + 1) }] })).toStartWith("an account");
});
