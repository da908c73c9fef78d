/** The tables that describe protobuf messages, shared by the binary and the JSON encoding. */

/** The fields of each message by name: number and type, as in `[2, "repeated bytes"]`. */
export type MessageTables = Readonly<
  Record<string, Readonly<Record<string, readonly [number, string]>>>
>;

/** The names of each enum's values, by number. */
export type EnumTables = Readonly<Record<string, readonly string[]>>;

/** The value of an enum field whose number is not in its table. */
export const UNRECOGNIZED = "UNRECOGNIZED";

/** The input is not a valid message of the expected type. */
export class MalformedMessage extends Error {
  override readonly name = "MalformedMessage";
}

export interface Field {
  readonly name: string;
  readonly number: number;
  /** The type of one element, if the field is repeated. */
  readonly type: string;
  readonly isRepeated: boolean;
}

/** Returns null if `tables` has no such message. */
export function messageFields(tables: MessageTables, message: string): readonly Field[] | null {
  const table = tables[message];
  if (table === undefined) return null;
  return Object.entries(table).map(([name, [number, type]]) => ({
    name,
    number,
    type: type.replace("repeated ", ""),
    isRepeated: type.startsWith("repeated "),
  }));
}
