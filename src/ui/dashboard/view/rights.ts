/** Explains what the signed-in account may not see. */
import {
  mayOperate,
  mayRead,
  type Rights,
  readablePrefixes,
} from "../../../client/admin/own-rights";
import { escapeInvisible } from "./formats";

/** The log shows the keys of all accounts. */
export const mayReadLog = (rights: Rights): boolean => mayOperate(rights) && mayRead(rights, "");

/** Describes the limits of an account that may not read all keys; null for one that may. */
export function describeReadLimit(rights: Rights): string | null {
  if (mayRead(rights, "")) return null;
  const prefixes = readablePrefixes(rights, "").map(escapeInvisible);
  return prefixes.length === 0
    ? "This account is not allowed to read any keys."
    : `This account is not allowed to read keys outside ${prefixes.join(", ")}`;
}
