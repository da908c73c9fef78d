/** What a call may demand of an account. */
import { hasClusterRight, type JudgedCommand, mayPropose, mayRead } from "../model/access";
import type { Account } from "../model/account";
import { type KeySpan, spanOfPrefix } from "../model/txn";
import type { Key } from "../model/types";

/** Whether the rights of an account are enough. */
export type Judge = (account: Account) => boolean;

export const isAnyone: Judge = () => true;
export const operates: Judge = (account) => hasClusterRight(account, "operate");
export const administers: Judge = (account) => hasClusterRight(account, "administer");

export function reads(span: KeySpan): Judge {
  return (account) => mayRead(account, span);
}
export const readsAll: Judge = reads(spanOfPrefix("" as Key));
/** For the log and backups, which hold everything. */
export const seesAll: Judge = (account) => operates(account) && readsAll(account);

/**
 * For the number and size of all keys. They would tell an account that sets a key which it may not
 * read whether that key was there before.
 */
export const seesTotals: Judge = (account) =>
  operates(account) || account.write.every((prefix) => mayRead(account, spanOfPrefix(prefix)));

export function proposes(command: JudgedCommand): Judge {
  return (account) => mayPropose(account, command);
}
