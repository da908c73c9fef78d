/**
 * Encoding of accounts and roles, shared by commands, snapshots and the state hash. The fields of
 * level 5 follow all others, and only if they are used, so earlier states keep their bytes.
 */
import {
  type Access,
  type Account,
  type AuthMethod,
  CLUSTER_RIGHTS,
  hasRoleFields,
  KEY_ACCESSES,
  needsRoleLevel,
  type Permission,
  type Role,
} from "../model/account";
import { bytesToKey, keyToBytes } from "../model/key";
import { ACCOUNT_NAME_BYTES_MAX, SHORT_KEY_BYTES_MAX } from "../model/limits";
import type { AccountId, Key } from "../model/types";
import type { Field } from "./byte-writer";
import {
  boolean,
  type FieldType,
  integer,
  list,
  object,
  oneOf,
  orNull,
  packFields,
  positive,
  stringEnum,
  text,
  unpackFields,
} from "./field-types";

/** Maximum length of a token or password hash, in UTF-16 code units. */
const HASH_MAX = 512;

type RoleFields = Required<Pick<Account, "roles" | "acceptsCertificate">>;

const name = text(ACCOUNT_NAME_BYTES_MAX);
const hash = text(HASH_MAX);
const prefixes = list(text<Key>(SHORT_KEY_BYTES_MAX));
const accessType = object<Omit<Access, "roles">>({
  isEnabled: boolean,
  lastId: integer<AccountId>(),
  accounts: list(
    object<Omit<Account, keyof RoleFields>>({
      id: positive<AccountId>(),
      name,
      read: prefixes,
      write: prefixes,
      cluster: stringEnum(CLUSTER_RIGHTS),
      authMethod: oneOf<AuthMethod>({
        token: { hash, expiresMs: orNull(integer()) },
        password: { hash },
        certificate: {},
      }),
    }),
  ),
});

const key: FieldType<Key> = {
  write: (fields, value) => fields.push(keyToBytes(value)),
  read: (reader) => bytesToKey(reader.bytesField()),
};
const permission = object<Permission>({ key, end: orNull(key), access: stringEnum(KEY_ACCESSES) });
const rolesType = list(
  object<Role>({ name, permissions: list(permission), cluster: stringEnum(CLUSTER_RIGHTS) }),
);
const roleFieldsType = object<RoleFields>({ roles: list(name), acceptsCertificate: boolean });

export function encodeAccess(access: Access): Uint8Array {
  const fields: Field[] = [];
  accessType.write(fields, access);
  if (needsRoleLevel(access)) {
    rolesType.write(fields, access.roles ?? []);
    for (const { acceptsCertificate = false, roles = [] } of access.accounts) {
      roleFieldsType.write(fields, { roles, acceptsCertificate });
    }
  }
  return packFields(fields);
}

/** Throws `MalformedError`. */
export function decodeAccess(bytes: Uint8Array): Access {
  const reader = unpackFields(bytes, "accounts");
  const access = accessType.read(reader);
  if (reader.isAtEnd) return access;
  const roles = rolesType.read(reader);
  const accounts = access.accounts.map((account) => {
    const extended = { ...account, ...roleFieldsType.read(reader) };
    return hasRoleFields(extended) ? extended : account;
  });
  reader.end();
  const extended = { ...access, accounts, roles };
  return needsRoleLevel(extended) ? extended : reader.fail("the fields of roles are empty");
}
