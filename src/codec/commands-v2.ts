/**
 * Encoding of version 2 commands, which require level 4 or higher. Version 1 is in `commands.ts`.
 * Each command is a msgpack array. Keys and compared values are binary.
 *
 *     [2, 0, level]                                                       raise the level to 4
 *     [2, 1, idempotencyKey | nil, [compares, success, failure]]          transaction
 *     [2, 2, idempotencyKey | nil, lease, ttlMs]                          grant a lease
 *     [2, 3, leases, isExpiry]                                            revoke leases
 *     [2, 4, leases]                                                      renew leases
 *     [2, 5, idempotencyKey | nil, revision]                              compact the history
 *     [2, 6, idempotencyKey | nil, basis, accounts]                       replace the accounts
 *     [2, 7, clusterId, revision]                                         finish a restore
 *     [2, 8, level]                                                       raise it beyond 4
 *     [2, 9, nonce]                                                       open a client session
 *     [2, 10]                                                             evict old cached results
 *     [2, 11, keys]                                                       delete expired keys
 *     [2, 16, kind, member, isActive]                                     raise or clear an alarm
 *
 *     compare    [target, relation, key, end | nil, operand]
 *     operation  [0, key, end | nil, limit, revision, keysOnly, countOnly]     range
 *                [1, key, valueKind | nil, payload | nil, lease | nil, wantsPrevious]     put
 *                [2, key, end | nil, wantsPrevious]                            delete
 *                [3, compares, success, failure]                              nested txn
 *                [4, the fields of a put, ttlMs | nil]                         put; nil keeps TTL
 *                [5, key, ttlMs]                                               touch
 *                [6, key, isNegative, absolute, ttlMs | nil]                   increment
 *                [7, the fields of a put, ttlMs]                               put; TTL if new
 *                [8, key, end, prefixLength, strip, to, lookup | nil, limit,
 *                 where | nil, valueKind | nil, payload | nil]                 move
 *
 * Targets, relations and kinds of value are encoded as their indexes in the lists in `txn.ts` and
 * `types.ts`, so those lists must never be reordered.
 */

import { readLatin1 } from "../base/bytes";
import { ALARM_KINDS } from "../model/alarm";
import type { Command } from "../model/command";
import { keyToBytes } from "../model/key";
import { HISTORY_LEVEL, LEVEL_MAX } from "../model/levels";
import {
  COMPARE_TARGETS,
  type Compare,
  KEEP_TTL,
  type KeySpan,
  type Operation,
  RELATIONS,
  type Txn,
} from "../model/txn";
import {
  clusterId,
  type Key,
  type LeaseId,
  leaseId,
  logIndex,
  revision,
  VALUE_KINDS,
  type Value,
} from "../model/types";
import { decodeAccess, encodeAccess } from "./access";
import type { ByteReader } from "./byte-reader";
import { ByteWriter, type Field } from "./byte-writer";
import { signedInteger } from "./field-types";

export const VERSION_2 = 2;
const RAISE_LEVEL = 0;
const TXN = 1;
const GRANT = 2;
const REVOKE = 3;
const RENEW = 4;
const COMPACT = 5;
const ACCESS = 6;
const FINISH_RESTORE = 7;
/**
 * A level 4 release accepts any level in `RAISE_LEVEL`. This opcode stops it before it diverges.
 */
const RAISE_FURTHER = 8;
const OPEN_SESSION = 9;
const EVICT_RESULTS = 10;
const EXPIRE_KEYS = 11;
const ALARM = 16;
/** Number of fields by opcode, including the version and the opcode. */
const COMMAND_FIELDS: Readonly<Record<number, number>> = {
  [RAISE_LEVEL]: 3,
  [TXN]: 4,
  [GRANT]: 5,
  [REVOKE]: 4,
  [RENEW]: 3,
  [COMPACT]: 4,
  [ACCESS]: 5,
  [FINISH_RESTORE]: 4,
  [RAISE_FURTHER]: 3,
  [OPEN_SESSION]: 3,
  [EVICT_RESULTS]: 2,
  [EXPIRE_KEYS]: 3,
  [ALARM]: 5,
};

const RANGE = 0;
const PUT = 1;
const DELETE = 2;
const NESTED_TXN = 3;
const PUT_WITH_TTL = 4;
const TOUCH = 5;
const INCREMENT = 6;
const PUT_WITH_NEW_KEY_TTL = 7;
const MOVE = 8;
/** Number of fields by operation code. */
const OPERATION_FIELDS = [7, 6, 4, 4, 7, 3, 5, 7, 11];

/** The decoder's nesting limit. The limit for clients, `TXN_DEPTH_MAX`, is lower. */
const DEPTH_MAX = 16;

const writer = new ByteWriter();

export const encodeCommandV2 = (command: Command): Uint8Array =>
  writer.clear().value(commandFields(command)).take();

function commandFields(command: Command): Field {
  switch (command.op) {
    case "raiseLevel":
      return [
        VERSION_2,
        command.level > HISTORY_LEVEL ? RAISE_FURTHER : RAISE_LEVEL,
        command.level,
      ];
    case "evictResults":
      return [VERSION_2, EVICT_RESULTS];
    case "expireKeys":
      return [VERSION_2, EXPIRE_KEYS, command.keys.map(keyToBytes)];
    case "alarm": {
      const { alarm, isActive } = command;
      return [VERSION_2, ALARM, ALARM_KINDS.indexOf(alarm.kind), alarm.member, isActive];
    }
    case "finishRestore":
      return [VERSION_2, FINISH_RESTORE, command.clusterId, command.revision];
    case "openSession":
      return [VERSION_2, OPEN_SESSION, command.nonce];
    case "txn":
      return [VERSION_2, TXN, command.idempotencyKey, txnFields(command)];
    case "grant":
      return [VERSION_2, GRANT, command.idempotencyKey, command.lease, command.ttlMs];
    case "revoke":
      return [VERSION_2, REVOKE, command.leases, command.isExpiry];
    case "renew":
      return [VERSION_2, RENEW, command.leases];
    case "compact":
      return [VERSION_2, COMPACT, command.idempotencyKey, command.revision];
    case "access": {
      const { access, expectedIndex, idempotencyKey } = command;
      return [VERSION_2, ACCESS, idempotencyKey, expectedIndex, encodeAccess(access)];
    }
  }
}

const txnFields = ({ compares, failure, success }: Txn): readonly Field[] => [
  compares.map(compareFields),
  success.map(operationFields),
  failure.map(operationFields),
];

const compareFields = ({ end, key, operand, relation, target }: Compare): Field => [
  COMPARE_TARGETS.indexOf(target),
  RELATIONS.indexOf(relation),
  keyToBytes(key),
  optionalKey(end),
  operand,
];

function operationFields(operation: Operation): Field {
  switch (operation.op) {
    case "range": {
      const { end, key, options } = operation;
      const { countOnly, keysOnly, limit, revision } = options;
      return [RANGE, keyToBytes(key), optionalKey(end), limit, revision, keysOnly, countOnly];
    }
    case "put": {
      const { key, lease, ttl, value, wantsPrevious } = operation;
      const fields = [keyToBytes(key), ...valueFields(value), lease, wantsPrevious];
      if (ttl === undefined) return [PUT, ...fields];
      if (typeof ttl === "object") return [PUT_WITH_NEW_KEY_TTL, ...fields, ttl.newKeyMs];
      return [PUT_WITH_TTL, ...fields, ttl === KEEP_TTL ? null : ttl];
    }
    case "touch":
      return [TOUCH, keyToBytes(operation.key), operation.ttlMs];
    case "increment": {
      const fields: Field[] = [INCREMENT, keyToBytes(operation.key)];
      signedInteger.write(fields, operation.by);
      return [...fields, operation.ttlMs];
    }
    case "delete":
      return [
        DELETE,
        keyToBytes(operation.key),
        optionalKey(operation.end),
        operation.wantsPrevious,
      ];
    case "move": {
      const { end, key, limit, lookup, prefixLength, strip, to, value, where } = operation;
      const source = [keyToBytes(key), optionalKey(end), prefixLength, strip];
      return [
        MOVE,
        ...source,
        keyToBytes(to),
        optionalKey(lookup),
        limit,
        where,
        ...valueFields(value),
      ];
    }
    case "txn":
      return [NESTED_TXN, ...txnFields(operation)];
  }
}

const optionalKey = (key: Key | null): Uint8Array | null => (key === null ? null : keyToBytes(key));

const valueFields = (value: Value | null): readonly Field[] =>
  value === null ? [null, null] : [VALUE_KINDS.indexOf(value.kind), toPayload(value)];

function toPayload(value: Value): string | Uint8Array {
  if (value.kind === "text") return value.text;
  return value.kind === "json" ? value.json : value.bytes;
}

/** Decodes the rest of a command of `fields` fields after its version. Throws `MalformedError`. */
export function decodeCommandV2(reader: ByteReader, fields: number): Command {
  const command = readCommand(reader, fields);
  reader.end();
  return command;
}

function readCommand(reader: ByteReader, fields: number): Command {
  const op = reader.integer();
  if (fields !== COMMAND_FIELDS[op]) reader.fail(`${fields} fields of command ${op}`);
  switch (op) {
    case RAISE_LEVEL:
    case RAISE_FURTHER: {
      const level = reader.integer();
      if (level > LEVEL_MAX) reader.fail(`level ${level} is not supported by this version`);
      return { op: "raiseLevel", level, idempotencyKey: null };
    }
    case TXN: {
      const idempotencyKey = reader.nil() ? null : reader.text();
      reader.list(3);
      return { op: "txn", idempotencyKey, ...readTxn(reader, 0) };
    }
    case GRANT: {
      const idempotencyKey = reader.nil() ? null : reader.text();
      return { op: "grant", idempotencyKey, lease: readLease(reader), ttlMs: reader.integer() };
    }
    case REVOKE: {
      const leases = reader.items(readLease);
      return { op: "revoke", idempotencyKey: null, leases, isExpiry: reader.boolean() };
    }
    case RENEW:
      return { op: "renew", idempotencyKey: null, leases: reader.items(readLease) };
    case COMPACT: {
      const idempotencyKey = reader.nil() ? null : reader.text();
      return { op: "compact", idempotencyKey, revision: reader.integer() };
    }
    case ACCESS: {
      const idempotencyKey = reader.nil() ? null : reader.text();
      const expectedIndex = logIndex(reader.integer());
      return {
        op: "access",
        idempotencyKey,
        expectedIndex,
        access: decodeAccess(reader.bytesField()),
      };
    }
    case OPEN_SESSION:
      return { op: "openSession", idempotencyKey: null, nonce: reader.text() };
    case EVICT_RESULTS:
      return { op: "evictResults", idempotencyKey: null };
    case EXPIRE_KEYS:
      return { op: "expireKeys", idempotencyKey: null, keys: reader.items(readKey) };
    case ALARM: {
      const kind = ALARM_KINDS[reader.integer()] ?? reader.fail("unknown kind of alarm");
      const alarm = { kind, member: reader.integer() };
      return { op: "alarm", idempotencyKey: null, alarm, isActive: reader.boolean() };
    }
    case FINISH_RESTORE: {
      const fields = { clusterId: clusterId(reader.text()), revision: revision(reader.integer()) };
      return { op: "finishRestore", idempotencyKey: null, ...fields };
    }
    default:
      return reader.fail(`unknown operation ${op}`);
  }
}

const readLease = (reader: ByteReader): LeaseId => leaseId(reader.longInteger());

const readTxn = (reader: ByteReader, depth: number): Txn => ({
  compares: reader.items(readCompare),
  success: reader.items(() => readOperation(reader, depth)),
  failure: reader.items(() => readOperation(reader, depth)),
});

function readCompare(reader: ByteReader): Compare {
  reader.list(5);
  const target = COMPARE_TARGETS[reader.integer()] ?? reader.fail("an unknown target");
  const relation = RELATIONS[reader.integer()] ?? reader.fail("an unknown relation");
  const span = readSpan(reader);
  return { target, relation, ...span, operand: readOperand(reader, target) };
}

function readOperand(reader: ByteReader, target: Compare["target"]): Compare["operand"] {
  if (target === "value") return new Uint8Array(reader.bytesField());
  return target === "lease" ? readLease(reader) : reader.integer();
}

function readOperation(reader: ByteReader, depth: number): Operation {
  const fields = reader.list();
  const kind = reader.integer();
  if (fields !== OPERATION_FIELDS[kind]) reader.fail(`${fields} fields of operation ${kind}`);
  switch (kind) {
    case RANGE: {
      const span = readSpan(reader);
      const options = {
        limit: reader.integer(),
        revision: reader.integer(),
        keysOnly: reader.boolean(),
        countOnly: reader.boolean(),
      };
      return { op: "range", ...span, options };
    }
    case PUT:
    case PUT_WITH_TTL:
    case PUT_WITH_NEW_KEY_TTL: {
      const key = readKey(reader);
      const value = readValue(reader);
      const lease = reader.nil() ? null : readLease(reader);
      const put = { op: "put", key, value, lease, wantsPrevious: reader.boolean() } as const;
      if (kind === PUT_WITH_NEW_KEY_TTL) return { ...put, ttl: { newKeyMs: reader.positive() } };
      return kind === PUT ? put : { ...put, ttl: reader.nil() ? KEEP_TTL : reader.positive() };
    }
    case TOUCH:
      return { op: "touch", key: readKey(reader), ttlMs: reader.positive() };
    case INCREMENT: {
      const key = readKey(reader);
      const by = signedInteger.read(reader);
      return { op: "increment", key, by, ttlMs: reader.nil() ? null : reader.positive() };
    }
    case DELETE:
      return { op: "delete", ...readSpan(reader), wantsPrevious: reader.boolean() };
    case MOVE:
      return {
        op: "move",
        ...readSpan(reader),
        prefixLength: reader.integer(),
        strip: reader.integer(),
        to: readKey(reader),
        lookup: reader.nil() ? null : readKey(reader),
        limit: reader.positive(),
        where: reader.nil() ? null : new Uint8Array(reader.bytesField()),
        value: readValue(reader),
      };
    case NESTED_TXN:
      if (depth === DEPTH_MAX) reader.fail("transactions are nested too deeply");
      return { op: "txn", ...readTxn(reader, depth + 1) };
    default:
      return reader.fail(`unknown operation ${kind}`);
  }
}

function readKey(reader: ByteReader): Key {
  const start = reader.skipBytes();
  return readLatin1(reader.bytes, start, reader.position) as Key;
}

const readSpan = (reader: ByteReader): KeySpan => ({
  key: readKey(reader),
  end: reader.nil() ? null : readKey(reader),
});

function readValue(reader: ByteReader): Value | null {
  if (reader.nil()) return reader.nil() ? null : reader.fail("a value without a kind");
  return readPayload(reader, VALUE_KINDS[reader.integer()] ?? reader.fail("unknown kind of value"));
}

/** Reads a value of a known kind. Bytes are copied so that they do not retain the whole input. */
function readPayload(reader: ByteReader, kind: Value["kind"]): Value {
  if (kind === "bytes") return { kind, bytes: new Uint8Array(reader.bytesField()) };
  return kind === "text" ? { kind, text: reader.text() } : { kind, json: reader.text() };
}
