/** Encoding of accounts and their rights, shared by commands and snapshots. */
import { type Access, type Account, type AuthMethod, CLUSTER_RIGHTS } from "../model/account";
import { ACCOUNT_NAME_MAX, KEY_BYTES_MAX } from "../model/limits";
import type { AccountId, Key } from "../model/types";
import type { Field } from "./byte-writer";
import {
  boolean,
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

const hash = text(HASH_MAX);
const prefixes = list(text<Key>(KEY_BYTES_MAX));
const accessType = object<Access>({
  isEnabled: boolean,
  lastId: integer<AccountId>(),
  accounts: list(
    object<Account>({
      id: positive<AccountId>(),
      name: text(ACCOUNT_NAME_MAX),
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

export function encodeAccess(access: Access): Uint8Array {
  const fields: Field[] = [];
  accessType.write(fields, access);
  return packFields(fields);
}

/** Throws `MalformedError`. */
export function decodeAccess(bytes: Uint8Array): Access {
  const reader = unpackFields(bytes, "accounts");
  const access = accessType.read(reader);
  reader.end();
  return access;
}
