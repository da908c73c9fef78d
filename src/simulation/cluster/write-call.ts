/** A single-key set or delete, as used by the test kit and its checkers. */
import type { Command } from "../../model/command";
import {
  ALWAYS,
  deleteTxn,
  findSingleWrite,
  IF_ABSENT,
  ifRevision,
  setTxn,
  toBaseCondition,
} from "../../model/single-key";
import type { Key, Revision, Value } from "../../model/types";

export type Condition =
  | { readonly kind: "revisionIs"; readonly revision: Revision }
  | { readonly kind: "keyIsAbsent" };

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

/** The inverse of `toCommand`. */
export function fromCommand(command: Command): WriteCall | Command {
  if (command.op !== "txn") return command;
  const [write, base] = [findSingleWrite(command), toBaseCondition(command)];
  if (write === null || base === undefined) return command;
  const condition: Condition | null =
    typeof base === "number"
      ? { kind: "revisionIs", revision: base }
      : base && { kind: "keyIsAbsent" };
  const common = { key: write.key, condition, idempotencyKey: command.idempotencyKey };
  return write.op === "put" && write.value !== null
    ? { op: "set", value: write.value, ...common }
    : { op: "delete", ...common };
}
