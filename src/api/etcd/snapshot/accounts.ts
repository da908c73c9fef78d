/**
 * Converts between Balsa's accounts and the users and roles in etcd's database. Authentication
 * stays on or off as it was. What the other side cannot express is left out, except that
 * `administer` becomes the role `root`.
 */
import { isUtf8, latin1Bytes, readUtf8, utf8Bytes } from "../../../base/bytes";
import { escapeControls } from "../../../base/control-characters";
import { findExcessCount, rightsBytes } from "../../../model/access-limits";
import {
  type Access,
  type Account,
  compareNames,
  FIRST_KEY,
  isValidName,
  KEY_ACCESSES,
  nameRule,
  type Permission,
  ROOT_ROLE,
  type Role,
} from "../../../model/account";
import { endOfPrefix } from "../../../model/key";
import { ACCOUNT_PREFIX_BYTES_MAX, ROLE_PERMISSIONS_MAX } from "../../../model/limits";
import { checkImportedHash, isBcrypt } from "../../../model/password-hash";
import { byKey } from "../../../model/rights";
import { isEmptySpan } from "../../../model/txn";
import { accountId, type Key } from "../../../model/types";
import { keyToBytes, toKeySpan } from "../mapping";
import type { BoltEntry } from "./bolt-format";
import { type BoltReader, damaged, UnsupportedFile } from "./bolt-reader";
import type { BoltBuckets } from "./bolt-writer";
import { decodeRecord, type EtcdRecord, encodeRecord, encodeU64 } from "./database";

const AUTH_KEYS = ["authEnabled", "authRevision"];

type Warn = (message: string) => void;

/** Its cost is invalid, so no password matches it in Balsa or in etcd. */
const UNUSABLE_HASH = `$2a$00$${".".repeat(53)}`;

export function readAccounts(database: BoltReader, warn: Warn): Access {
  const flag = database.get("auth", "authEnabled");
  const isValid = flag === null || (flag.length === 1 && (flag[0] ?? 0) <= 1);
  const names = Array.from(database.entries("auth"), ({ key }) => readUtf8(key));
  if (!database.has("auth") || !isValid || names.some((name) => !AUTH_KEYS.includes(name))) {
    damaged("it does not say whether authentication is on");
  }
  const isEnabled = flag?.[0] === 1;
  const roles: Role[] = [];
  for (const entry of database.entries("authRoles")) {
    const record = decodeRecord("Role", entry.value);
    const name = readName("role", entry, record, warn);
    if (name !== null) roles.push(readRole(name, record, warn));
  }
  const known = new Set([ROOT_ROLE, ...roles.map(({ name }) => name)]);
  const accounts: Account[] = [];
  for (const entry of database.entries("authUsers")) {
    const record = decodeRecord("User", entry.value);
    const name = readName("user", entry, record, warn);
    if (name === null) continue;
    const held = new Set(record.roles.filter(isUtf8).map((role) => readUtf8(role)));
    const granted = [...held].filter((role) => known.has(role)).sort(compareNames);
    const id = accountId(accounts.length + 1);
    const rights = { read: [], write: [], cluster: "none", roles: granted } as const;
    accounts.push({ id, name, ...rights, ...readAuthMethod(name, record, warn) });
  }
  const access = { isEnabled, lastId: accountId(accounts.length), accounts, roles };
  const excess = findExcessCount(access);
  if (excess !== null) throw new UnsupportedFile(`in Balsa, ${excess}`);
  checkLimit("bytes of permissions", rightsBytes(access), ACCOUNT_PREFIX_BYTES_MAX);
  if (isEnabled && !accounts.some((account) => account.roles?.includes(ROOT_ROLE))) {
    throw new UnsupportedFile("authentication is on, but no user with the role root is imported");
  }
  if (!isEnabled && accounts.length > 0) warn("the file has users, but authentication is off");
  return access;
}

function checkLimit(what: string, count: number, limit: number): void {
  if (count > limit) throw new UnsupportedFile(`it has more ${what} than the limit of ${limit}`);
}

/** Returns null for a name that Balsa does not allow. */
function readName(
  kind: "role" | "user",
  { key }: BoltEntry,
  record: { name: Uint8Array },
  warn: Warn,
) {
  const name = readUtf8(record.name);
  if (name !== readUtf8(key)) damaged(`a ${kind} has two names`);
  if (isUtf8(record.name) && isValidName(name)) return name;
  const rule = nameRule(kind === "role" ? "a role" : "an account");
  warn(`the ${kind} "${escapeControls(name.slice(0, 200))}" is not imported: ${rule}`);
  return null;
}

/** etcd can list a range twice, and then grants the access of both. */
function readRole(name: string, { keyPermission }: EtcdRecord<"Role">, warn: Warn): Role {
  const subject = `the role ${escapeControls(name)}`;
  checkLimit(`permissions in ${subject}`, keyPermission.length, ROLE_PERMISSIONS_MAX);
  const permissions: Permission[] = [];
  // etcd sorts the empty key after all others, so a range that starts there contains no key.
  const effective = keyPermission.filter(({ key }) => key.length > 0);
  if (effective.length < keyPermission.length) {
    warn(`${subject} loses its permissions with an empty key, which grant nothing in etcd`);
  }
  for (const { key, permType, range_end } of effective) {
    const span = toKeySpan(key, range_end);
    const access = KEY_ACCESSES[permType] ?? damaged(`${subject} has an unknown permission`);
    const at = permissions.findIndex((other) => other.key === span.key && other.end === span.end);
    if (at >= 0 && permissions[at]?.access !== access) {
      permissions[at] = { ...span, access: "readwrite" };
    } else if (at < 0 && !isEmptySpan(span)) permissions.push({ ...span, access });
  }
  return { name, permissions: permissions.sort(byKey), cluster: "none" };
}

/** In etcd, every user can also sign in with a client certificate of that name. */
function readAuthMethod(
  name: string,
  { options, password }: EtcdRecord<"User">,
  warn: Warn,
): Pick<Account, "acceptsCertificate" | "authMethod"> {
  if (options?.no_password || password.length === 0) return { authMethod: { kind: "certificate" } };
  const hash = readUtf8(password);
  const problem = hash === UNUSABLE_HASH ? "it has none that works" : checkImportedHash(hash);
  if (problem === null) return { authMethod: { kind: "password", hash }, acceptsCertificate: true };
  warn(`the user ${escapeControls(name)} is imported without a password: ${problem}`);
  return { authMethod: { kind: "password", hash: UNUSABLE_HASH }, acceptsCertificate: true };
}

/** etcd has no tokens, so those accounts are left out. An account's own rights become a role. */
export function createAccountBuckets({ accounts, isEnabled, roles = [] }: Access): BoltBuckets {
  const permissionsByRole = new Map(roles.map(({ name, permissions }) => [name, permissions]));
  const administering = roles.filter(({ cluster }) => cluster === "administer").map((r) => r.name);
  const users = new Map<string, Uint8Array>();
  for (const account of accounts) {
    const { authMethod, cluster, name } = account;
    if (authMethod.kind === "token") continue;
    const granted = new Set(account.roles);
    if (cluster === "administer" || administering.some((role) => granted.has(role))) {
      granted.add(ROOT_ROLE);
    }
    const own = toPermissions(account);
    if (own.length > 0) {
      const stem = `${[...name].slice(0, 48).join("")}-own`;
      let role = stem;
      for (let n = 2; permissionsByRole.has(role); n++) role = `${stem}-${n}`;
      permissionsByRole.set(role, own);
      granted.add(role);
    }
    const hash = authMethod.kind === "password" ? authMethod.hash : null;
    const password = hash === null ? "" : isBcrypt(hash) ? hash : UNUSABLE_HASH;
    const record = { name: utf8Bytes(name), password: utf8Bytes(password) };
    const options = { no_password: hash === null };
    const held = [...granted].sort(compareNames).map((role) => utf8Bytes(role));
    users.set(name, encodeRecord("User", { ...record, roles: held, options }));
  }
  const auth = new Map([
    ["authEnabled", Uint8Array.of(isEnabled ? 1 : 0)],
    ["authRevision", encodeU64(1)],
  ]);
  const encoded = Array.from(
    permissionsByRole,
    ([name, all]) => [name, encodeRole(name, all)] as const,
  );
  return { auth: toBucket(auth), authRoles: toBucket(encoded), authUsers: toBucket(users) };
}

const toBucket = (records: Iterable<readonly [string, Uint8Array]>) => () =>
  [...records]
    .sort(([one], [other]) => compareNames(one, other))
    .map(([name, value]) => ({ key: utf8Bytes(name), value }));

function toPermissions({ read, write }: Account): readonly Permission[] {
  const toPermission = (prefix: Key): Permission => {
    const access = !write.includes(prefix) ? "read" : read.includes(prefix) ? "readwrite" : "write";
    return { key: prefix || FIRST_KEY, end: endOfPrefix(prefix), access };
  };
  return [...new Set([...read, ...write])].map(toPermission).sort(byKey);
}

function encodeRole(name: string, permissions: readonly Permission[]): Uint8Array {
  const keyPermission = permissions.map(({ access, end, key }) => ({
    permType: KEY_ACCESSES.indexOf(access),
    key: keyToBytes(key),
    range_end: latin1Bytes(end === null ? "" : end || "\0"),
  }));
  return encodeRecord("Role", { name: utf8Bytes(name), keyPermission });
}
