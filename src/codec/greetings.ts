/** Hello and refusal as bytes: the two greetings that open, or end, every connection. */
import type { Hello, Refusal, RefusalCode } from "../model/messages";
import type {
  ClusterId,
  DiskId,
  Incarnation,
  LogIndex,
  NodeId,
  StartId,
  Term,
} from "../model/types";
import type { Field } from "./byte-writer";
import {
  appended,
  boolean,
  cutText,
  type FieldType,
  integer,
  object,
  orNull,
  packFields,
  positive,
  text,
  unpackFields,
  word,
} from "./field-types";

/** Longest identity or address in a greeting. Units: UTF-16 units. */
export const GREETING_TEXT_MAX = 512;
/** Longest explanation of a refusal; a longer one is cut. Units: UTF-16 units. */
const REFUSAL_DETAIL_MAX = 2_048;

const address = text(GREETING_TEXT_MAX);

const helloType = object<Hello>({
  protocolVersion: integer(),
  clusterId: text<ClusterId>(GREETING_TEXT_MAX),
  nodeId: positive<NodeId>(),
  diskId: text<DiskId>(GREETING_TEXT_MAX),
  incarnation: positive<Incarnation>(),
  apiAddress: address,
  lastLogIndex: integer<LogIndex>(),
  lastLogTerm: integer<Term>(),
  peerAddress: orNull(address),
  configuredAddress: orNull(address),
  startId: appended(orNull(positive<StartId>()), null),
  levelMax: appended(integer(), 0),
  etcdUrl: appended(orNull(address), null),
  judgesOperators: appended(boolean, false),
  sessionKey: appended(orNull(text(GREETING_TEXT_MAX)), null),
});

const REFUSAL_CODES: readonly RefusalCode[] = [
  "protocol_version",
  "foreign_cluster",
  "impostor",
  "wrong_target",
  "wiped",
  "removed",
  "old_incarnation",
];
const refusalType = object<Refusal>({
  code: word(REFUSAL_CODES),
  detail: cutText(REFUSAL_DETAIL_MAX),
});

function encode<T>(type: FieldType<T>, value: T): Uint8Array {
  const fields: Field[] = [];
  type.write(fields, value);
  return packFields(fields);
}

export const encodeHello = (hello: Hello): Uint8Array => encode(helloType, hello);

/**
 * Reads a greeting of any protocol version: its first fields never change, and later versions may
 * only append, so that a stranger's version can be read and refused by name.
 * Errors: `MalformedError`.
 */
export const decodeHello = (bytes: Uint8Array): Hello =>
  helloType.read(unpackFields(bytes, "hello"));

export const encodeRefusal = (refusal: Refusal): Uint8Array => encode(refusalType, refusal);

/** Errors: `MalformedError`. */
export function decodeRefusal(bytes: Uint8Array): Refusal {
  const reader = unpackFields(bytes, "refusal");
  const refusal = refusalType.read(reader);
  reader.end();
  return refusal;
}
