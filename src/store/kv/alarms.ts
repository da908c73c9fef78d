/** The rules for alarms, and their encoding in snapshots. */
import type { ByteReader } from "../../codec/byte-reader";
import type { ByteWriter } from "../../codec/byte-writer";
import type { StoredCommand } from "../../codec/commands";
import { ALARM_KINDS, type Alarm } from "../../model/alarm";
import type { TxnRefusal } from "../../model/txn";
import { summarize } from "../../model/txn-summary";

/**
 * Returns why the alarms forbid a command, or null. Expiry and compaction continue, because locks
 * and the memory quota depend on them.
 */
export function alarmRefusal(alarms: readonly Alarm[], command: StoredCommand): TxnRefusal | null {
  if (alarms.length === 0) return null;
  const effect = effectOf(command);
  if (effect === null) return null;
  if (alarms.some(({ kind }) => kind === "corrupt")) return "corruptAlarm";
  return effect === "adds" ? "noSpaceAlarm" : null;
}

function effectOf(command: StoredCommand): "adds" | "deletes" | null {
  switch (command.op) {
    case "set":
    case "grant":
      return "adds";
    case "delete":
      return "deletes";
    case "txn":
      return summarize(command).onlyDeletes ? "deletes" : "adds";
    case "revoke":
      return command.isExpiry ? null : "deletes";
    default:
      return null;
  }
}

export function writeAlarm(writer: ByteWriter, { kind, member }: Alarm): void {
  writer.u8(ALARM_KINDS.indexOf(kind)).varint(member);
}

/** Throws `MalformedError`. */
export const readAlarm = (reader: ByteReader): Alarm => ({
  kind: ALARM_KINDS[reader.u8()] ?? reader.fail("unknown kind of alarm"),
  member: reader.varint(),
});
