import type { Command } from "../../src/model/command";
import { findSingleWrite, toBaseCondition } from "../../src/model/single-key";
import type { Condition, WriteCall } from "../../src/simulation/cluster/write-call";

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
