/** The rules for alarms, and their encoding in snapshots. */
import type { ByteReader } from "../../codec/byte-reader";
import type { ByteWriter } from "../../codec/byte-writer";
import type { StoredCommand } from "../../codec/commands";
import { ALARM_KINDS, type Alarm } from "../../model/alarm";
import { getSpaceRules } from "../../model/request-kinds";
import type { TxnRefusal } from "../../model/txn";

/** Returns why the alarms forbid a command, or null. */
export function alarmRefusal(alarms: readonly Alarm[], command: StoredCommand): TxnRefusal | null {
  if (alarms.length === 0) return null;
  const { underCorruptAlarm, underNoSpaceAlarm } = getSpaceRules(command);
  if (!underCorruptAlarm && alarms.some(({ kind }) => kind === "corrupt")) return "corruptAlarm";
  return underNoSpaceAlarm ? null : "noSpaceAlarm";
}

export function writeAlarm(writer: ByteWriter, { kind, member }: Alarm): void {
  writer.u8(ALARM_KINDS.indexOf(kind)).varint(member);
}

/** Throws `MalformedError`. */
export const readAlarm = (reader: ByteReader): Alarm => ({
  kind: ALARM_KINDS[reader.u8()] ?? reader.fail("unknown kind of alarm"),
  member: reader.varint(),
});
