/** A restore or a recovery undoes later changes of accounts, which only the operator knows. */
import { formatList } from "../../base/wording";
import type { Access } from "../../model/account";

export const NAMED_ACCOUNTS_MAX = 20;

/** Names the accounts of an earlier state, and what to rotate. Returns null if it has none. */
export function describeReturningAccounts({ accounts }: Access): string | null {
  if (accounts.length === 0) return null;
  const named = accounts
    .slice(0, NAMED_ACCOUNTS_MAX)
    .map(({ authMethod, name }) => `${JSON.stringify(name)} (${authMethod.kind})`);
  const rest = accounts.length - named.length;
  return (
    `these accounts return as this data has them: ` +
    `${formatList(rest > 0 ? [...named, `${rest} more`] : named)}; check them with balsa auth, ` +
    "remove again any account or right that was removed since, and replace any token or " +
    "password that was replaced since"
  );
}
