/** Request and response schemas of the account routes. */
import { Type } from "@sinclair/typebox";
import { t } from "elysia";
import { ETAG_PATTERN } from "../../../model/access-etags";
import { CLUSTER_RIGHTS, KEY_ACCESSES, nameRule } from "../../../model/account";
import {
  ACCOUNT_NAME_BYTES_MAX,
  ACCOUNT_PREFIXES_MAX,
  ACCOUNT_ROLES_MAX,
  PASSWORD_LENGTH_MAX,
  ROLE_PERMISSIONS_MAX,
} from "../../../model/limits";
import { PASSWORD_RULE } from "../../service/handlers/accounts";
import { TimeoutQuery } from "../request-schemas";
import { named, noExtraProperties, OneOf, OrNull } from "../schemas";

const nameLength = { minLength: 1, maxLength: ACCOUNT_NAME_BYTES_MAX };
const Name = Type.String({
  ...nameLength,
  error: nameRule("an account"),
  description: "Any text. For a certificate, use its common name.",
  examples: ["worker"],
});
/** URLs normalize `.` and `..`, so this API could never remove such an account. */
const NewName = Type.String({
  ...Name,
  pattern: "^(?!\\.{1,2}$)",
  error: `${nameRule("an account")}, and is neither . nor ..`,
});
const RoleName = Type.String({
  ...nameLength,
  error: nameRule("a role"),
  description: "Any text. The role `root` has all rights.",
  examples: ["jobs"],
});
const RoleNames = Type.Optional(
  Type.Array(RoleName, {
    maxItems: ACCOUNT_ROLES_MAX,
    description: "The roles whose rights the account has in addition to its own.",
  }),
);
const prefixes = (verb: string) =>
  Type.Array(Type.String(), {
    maxItems: ACCOUNT_PREFIXES_MAX,
    description: `Key prefixes that the account may ${verb}. An empty prefix matches all keys.`,
    examples: [["app/"]],
  });
const rights = {
  read: prefixes("read"),
  write: prefixes("write"),
  cluster: OneOf(CLUSTER_RIGHTS, {
    description:
      "`operate` allows membership changes, snapshots and compaction. `administer` adds accounts.",
  }),
};
const ExpiresAt = Type.String({
  pattern: "^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:.]{8,12}Z$",
  error: "expires_at must be a time in UTC, such as 2027-01-31T00:00:00Z",
  description: "A time in UTC.",
  examples: ["2027-01-31T00:00:00Z"],
});

const Password = Type.String({
  minLength: 1,
  maxLength: PASSWORD_LENGTH_MAX,
  error: PASSWORD_RULE,
});

const Etag = Type.String({ description: "Identifies this state, for a conditional change." });
/** A node that does not know a query parameter rejects it, whereas it would ignore `If-Match`. */
export const ChangeQuery = t.Object(
  {
    if_etag: t.Optional(
      t.String({
        pattern: ETAG_PATTERN,
        error: "if_etag must be the etag of an account or role, or none",
        description: "Changes it only if it has this `etag`. With `none`, a role must not exist.",
      }),
    ),
    ...TimeoutQuery.properties,
  },
  noExtraProperties,
);

export const AccountParams = t.Object({ account: Name });
export const RightsBody = Type.Object(rights, {
  ...noExtraProperties,
  examples: [{ read: ["app/"], write: ["app/jobs/"], cluster: "none" }],
});
export const PasswordBody = Type.Object(
  { password: Password },
  { ...noExtraProperties, examples: [{ password: "correct horse battery" }] },
);
export const EnableBody = Type.Object(
  { administrator: Type.Optional(NewName) },
  { ...noExtraProperties, default: {}, examples: [{ administrator: "admin" }] },
);
export const AccountBody = Type.Object(
  {
    name: NewName,
    ...Type.Partial(Type.Object(rights)).properties,
    roles: RoleNames,
    expires_at: Type.Optional(ExpiresAt),
    password: Type.Optional(Password),
    certificate: Type.Optional(Type.Literal(true)),
  },
  {
    ...noExtraProperties,
    description: "The account gets a token unless `password` or `certificate` is set.",
    examples: [{ name: "worker", read: ["app/"], write: ["app/jobs/"] }],
  },
);

const optionalText = (description: string) => Type.Optional(Type.String({ description }));
export const PermissionFields = named(
  "Permission",
  "Access to one key, to the keys with a prefix, or to a range.",
  {
    access: OneOf(KEY_ACCESSES),
    key: optionalText("A single key."),
    prefix: optionalText("An empty prefix matches all keys."),
    start: optionalText("The first key of a range."),
    end: optionalText("The exclusive end of the range. Without it, the range has no end."),
    key_encoding: Type.Optional(
      Type.Literal("base64", { description: "Present if these keys are base64-encoded bytes." }),
    ),
  },
);
const roleRights = {
  permissions: Type.Array(PermissionFields, { maxItems: ROLE_PERMISSIONS_MAX }),
  cluster: rights.cluster,
};
export const RoleParams = t.Object({ role: RoleName });
export const AccountRoleParams = t.Object({ account: Name, role: RoleName });
export const RoleBody = Type.Object(
  { permissions: Type.Optional(roleRights.permissions), cluster: Type.Optional(rights.cluster) },
  { ...noExtraProperties, examples: [{ permissions: [{ access: "readwrite", prefix: "jobs/" }] }] },
);
export const RoleAnswer = named("Role", "A named set of rights.", {
  name: RoleName,
  ...roleRights,
  etag: Etag,
});
export const RolesAnswer = named("RoleList", "All roles.", { items: Type.Array(RoleAnswer) });
export const RemovedRoleAnswer = named("RemovedRole", "The result of removing a role.", {
  name: RoleName,
  removed: Type.Boolean(),
});

const accountFields = {
  name: Name,
  proof: OneOf(["token", "password", "certificate"]),
  ...rights,
  expires_at: OrNull(ExpiresAt),
  roles: RoleNames,
  etag: Etag,
};
export const AccountAnswer = named("Account", "An account and its rights.", accountFields);
export const NewAccountAnswer = named("MadeAccount", "An account that was just created.", {
  ...accountFields,
  token: OrNull(
    Type.String({ description: "Returned only once; null if the account has no token." }),
  ),
});
const enabled = Type.Boolean({ description: "Whether authentication is on." });
export const OwnAccessAnswer = named(
  "OwnAccess",
  "Whether authentication is on, and the caller's account.",
  {
    enabled,
    account: OrNull(AccountAnswer),
    roles: Type.Optional(Type.Array(RoleAnswer, { description: "The roles of this account." })),
  },
);
export const AccountsAnswer = named("AccountList", "All accounts.", {
  enabled,
  items: Type.Array(AccountAnswer),
});
export const EnabledAnswer = named("EnabledAnswer", "The result of turning authentication on.", {
  enabled,
  administrator: OrNull(NewAccountAnswer),
});
export const RemovedAccountAnswer = named("RemovedAccount", "The result of removing an account.", {
  name: Name,
  removed: Type.Boolean(),
});
