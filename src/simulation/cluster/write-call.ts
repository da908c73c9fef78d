/** A single-key set or delete, as used by the test kit and its checkers. */
import type { Command } from "../../model/command";
import { ALWAYS, deleteTxn, IF_ABSENT, ifRevision, setTxn } from "../../model/single-key";
import type { Key, Revision, Value } from "../../model/types";

export type Condition =
  { readonly kind: "revisionIs"; readonly revision: Revision } | { readonly kind: "keyIsAbsent" };

export type WriteCall<Name = Key> = {
  readonly key: Name;
  readonly condition: Condition | null;
  readonly idempotencyKey: string | null;
} & ({ readonly op: "set"; readonly value: Value } | { readonly op: "delete" });

export function toCommand(call: WriteCall | Command): Command {
  if (call.op !== "set" && call.op !== "delete") return call;
  const { condition, idempotencyKey, key } = call;
  let when = condition === null ? ALWAYS : IF_ABSENT;
  if (condition?.kind === "revisionIs") when = ifRevision(condition.revision);
  const txn = call.op === "set" ? setTxn(key, call.value, when) : deleteTxn(key, when);
  return { op: "txn", idempotencyKey, ...txn };
}
