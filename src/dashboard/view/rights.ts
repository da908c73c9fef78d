/** What the signed-in account may do. The nodes enforce it; the page avoids refused requests. */
import type { OwnAccess } from "../../client/index";
import { escapeInvisible } from "./formats";

export type Rights = Pick<NonNullable<OwnAccess["account"]>, "cluster" | "read" | "write">;

/** The permissions of every user while authentication is off. */
export const ALL_RIGHTS: Rights = { cluster: "administer", read: [""], write: [""] };

export function accessToRights({ account, enabled }: OwnAccess): Rights {
  if (!enabled || account === null) return ALL_RIGHTS;
  return { cluster: account.cluster, read: account.read, write: account.write };
}

const covers = (prefixes: readonly string[], key: string): boolean =>
  prefixes.some((prefix) => key.startsWith(prefix));

/** Whether the account may read this key, and all keys that start with it. */
export const mayRead = ({ read }: Rights, key: string): boolean => covers(read, key);

/** The editor's writes are conditional, so they need both rights. */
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

/** Describes the limits of an account that may not read all keys; null for one that may. */
export function describeReadLimit(rights: Rights): string | null {
  if (mayRead(rights, "")) return null;
  const prefixes = readablePrefixes(rights, "").map(escapeInvisible);
  return prefixes.length === 0
    ? "This account is not allowed to read any keys."
    : `This account is not allowed to read keys outside ${prefixes.join(", ")}`;
}
