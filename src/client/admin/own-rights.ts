/** What an account may do. The nodes enforce it; these functions only avoid refused requests. */
import type { OwnAccess, Permission, Role } from "../model/responses";

export type Rights = Pick<NonNullable<OwnAccess["account"]>, "cluster" | "read" | "write">;

/** The permissions of every user while authentication is off. */
export const ALL_RIGHTS: Rights = { cluster: "administer", read: [""], write: [""] };

export const ROOT_ROLE = "root";

export const permissionsTo = ({ permissions }: Role, wanted: "read" | "write"): Permission[] =>
  permissions.filter(({ access }) => access === wanted || access === "readwrite");

/** Ignores the single keys and ranges of roles, because listings and watches use prefixes. */
export function accessToRights({ account, enabled, roles = [] }: OwnAccess): Rights {
  if (!enabled || account === null || account.roles?.includes(ROOT_ROLE)) return ALL_RIGHTS;
  const prefixes = (wanted: "read" | "write") => [
    ...account[wanted],
    ...roles
      .flatMap((role) => permissionsTo(role, wanted))
      .flatMap(({ key_encoding, prefix }) => (key_encoding === undefined ? (prefix ?? []) : [])),
  ];
  const held = [account, ...roles].map(({ cluster }) => cluster);
  const cluster = (["administer", "operate"] as const).find((right) => held.includes(right));
  return { cluster: cluster ?? "none", read: prefixes("read"), write: prefixes("write") };
}

const covers = (prefixes: readonly string[], key: string): boolean =>
  prefixes.some((prefix) => key.startsWith(prefix));

/** Whether the account may read this key, and all keys that start with it. */
export const mayRead = ({ read }: Rights, key: string): boolean => covers(read, key);

/** Conditional writes need both rights. */
export const mayChange = (rights: Rights, key: string): boolean =>
  mayRead(rights, key) && covers(rights.write, key);

export const mayOperate = ({ cluster }: Rights): boolean => cluster !== "none";

/** Disjoint prefixes that cover exactly the readable keys under `wanted`. */
export function readablePrefixes(rights: Rights, wanted: string): readonly string[] {
  if (mayRead(rights, wanted)) return [wanted];
  const inside = [...new Set(rights.read)].filter((prefix) => prefix.startsWith(wanted));
  return inside
    .filter((prefix) => !inside.some((other) => other !== prefix && prefix.startsWith(other)))
    .toSorted();
}
