/** Reads a transaction from JSON. */

import type { Static, TSchema } from "@sinclair/typebox";
import { type TypeCheck, TypeCompiler } from "@sinclair/typebox/compiler";
import { utf8Bytes } from "../../base/bytes";
import { partsOf } from "../../base/json-parts";
import { invalidRequest, RequestError } from "../../model/errors";
import { LIST_ITEMS_MAX, TXN_DEPTH_MAX, TXN_OPERATIONS_MAX } from "../../model/limits";
import {
  type Compare,
  type KeySpan,
  type Operation,
  type Relation,
  spanOfPrefix,
  type Txn,
} from "../../model/txn";
import { type LeaseId, NO_LEASE, type Value } from "../../model/types";
import { prefixFromText } from "../../service/validation";
import { invalidPart } from "../http/problem";
import { readLease } from "../http/requests";
import type { JsonTree, StrictJson } from "../http/strict-json";
import { bytesOfBase64, readKey } from "./json";
import { ConditionBody, OPERATION_BODIES, TxnBody } from "./txn-schemas";

/** A part of the body: what it says, its own text, and where it stands. */
interface Part {
  readonly parsed: JsonTree;
  readonly text: string;
  readonly place: string;
}
type Texts = ReadonlyMap<string, string>;

const txnCheck = TypeCompiler.Compile(TxnBody);
const conditionCheck = TypeCompiler.Compile(ConditionBody);
const operationChecks = {
  set: TypeCompiler.Compile(OPERATION_BODIES.set),
  delete: TypeCompiler.Compile(OPERATION_BODIES.delete),
  delete_prefix: TypeCompiler.Compile(OPERATION_BODIES.delete_prefix),
  get: TypeCompiler.Compile(OPERATION_BODIES.get),
  list: TypeCompiler.Compile(OPERATION_BODIES.list),
} satisfies Record<keyof typeof OPERATION_BODIES, unknown>;

/** **Errors**: `invalid_request`, which names the part at fault. */
export const readTxn = ({ parsed, text }: StrictJson): Txn =>
  new TxnReader().read({ parsed, text, place: "body" }, 1);

class TxnReader {
  /** Counted while reading, so that a body full of small operations is refused early. */
  #operations = 0;

  read(part: Part, depth: number): Txn {
    const body = checked(txnCheck, part);
    if (depth > TXN_DEPTH_MAX) {
      throw invalidRequest(`transactions are nested more than ${TXN_DEPTH_MAX} deep`);
    }
    const texts = textsOf(part);
    const items = (name: "if" | "then" | "else"): readonly Part[] => {
      const parts = partsOf(texts.get(name) ?? "[]");
      const place = part.place === "body" ? name : `${part.place} ${name}`;
      return (body[name] ?? []).map((item, at) => ({
        parsed: item as JsonTree,
        text: parts[at] ?? "",
        place: `${place} ${at}`,
      }));
    };
    return {
      compares: items("if").flatMap(readCondition),
      success: items("then").map((item) => this.#operation(item, depth)),
      failure: items("else").map((item) => this.#operation(item, depth)),
    };
  }

  #operation(part: Part, depth: number): Operation {
    if (++this.#operations > 2 * TXN_OPERATIONS_MAX) {
      throw invalidRequest(`a branch takes at most ${TXN_OPERATIONS_MAX} operations`);
    }
    const names = typeof part.parsed === "object" ? Object.keys(part.parsed ?? {}) : [];
    if (names.includes("set")) return readSet(part);
    if (names.includes("delete")) {
      const { delete: key, key_encoding } = checked(operationChecks.delete, part);
      return { op: "delete", ...oneKey(part, key, key_encoding), wantsPrevious: false };
    }
    if (names.includes("delete_prefix")) {
      const { delete_prefix: prefix, key_encoding } = checked(operationChecks.delete_prefix, part);
      return { op: "delete", ...keysBelow(part, prefix, key_encoding), wantsPrevious: false };
    }
    if (names.includes("get")) {
      const { get: key, key_encoding } = checked(operationChecks.get, part);
      return { op: "range", ...oneKey(part, key, key_encoding), options: rangeOptions(0, false) };
    }
    if (names.includes("list")) {
      const body = checked(operationChecks.list, part);
      const { key_encoding, keys_only = false, limit = LIST_ITEMS_MAX, list: prefix } = body;
      const options = rangeOptions(limit, keys_only);
      return { op: "range", ...keysBelow(part, prefix, key_encoding), options };
    }
    if (names.some((name) => name === "if" || name === "then" || name === "else")) {
      return { op: "txn", ...this.read(part, depth + 1) };
    }
    const known = Object.keys(OPERATION_BODIES).join(", ");
    throw invalidRequest(`${part.place}: an operation has one of ${known}, or if, then and else`);
  }
}

const rangeOptions = (limit: number, keysOnly: boolean) =>
  ({ limit, revision: 0, keysOnly, countOnly: false }) as const;

function readSet(part: Part): Operation {
  const { encoding, key_encoding, lease, set } = checked(operationChecks.set, part);
  const { key } = oneKey(part, set, key_encoding);
  const value = readValue(part, textsOf(part).get("value") ?? "", encoding);
  return { op: "put", key, value, lease: leaseIn(part, lease), wantsPrevious: false };
}

/** The relation that each member stands for; the others mean "equal". */
const RELATION_OF = { gt: "greater", lt: "less", ne: "notEqual" } as const;
const TARGET_OF = { version: "version", create_revision: "create", mod_revision: "mod" } as const;

function readCondition(part: Part): readonly Compare[] {
  const body = checked(conditionCheck, part);
  const { exists, key, key_encoding, prefix } = body;
  if ((key === undefined) === (prefix === undefined)) {
    throw invalidRequest(`${part.place}: a condition has either key or prefix`);
  }
  const span =
    key === undefined
      ? keysBelow(part, prefix ?? "", key_encoding)
      : oneKey(part, key, key_encoding);
  if (exists && key === undefined) {
    throw invalidRequest(`${part.place}: exists of a prefix can only be false`);
  }
  const compares = [...comparisons(part, "equal", span)];
  if (exists !== undefined) {
    const relation = exists ? "greater" : "equal";
    compares.push({ ...span, target: "version", relation, operand: 0 });
  }
  const texts = textsOf(part);
  for (const name of ["gt", "lt", "ne"] as const) {
    const parsed = body[name];
    if (parsed === undefined) continue;
    const inner = { parsed: parsed as JsonTree, text: texts.get(name) ?? "", place: part.place };
    compares.push(...comparisons(inner, RELATION_OF[name], span));
  }
  if (compares.length > 0) return compares;
  const known = ["exists", "value", ...Object.keys(TARGET_OF), "lease"].join(", ");
  throw invalidRequest(`${part.place}: a condition compares one of ${known}`);
}

function* comparisons(part: Part, relation: Relation, span: KeySpan): Generator<Compare> {
  const members = new Map(Object.entries(part.parsed ?? {}));
  const text = textsOf(part).get("value");
  if (text !== undefined) {
    const operand = bytesOf(readValue(part, text, members.get("encoding")));
    yield { ...span, target: "value", relation, operand };
  } else if (members.has("encoding")) {
    throw invalidRequest(`${part.place}: encoding belongs to a value`);
  }
  for (const [name, target] of Object.entries(TARGET_OF)) {
    const operand: unknown = members.get(name);
    if (typeof operand === "number") yield { ...span, target, relation, operand };
  }
  const lease = members.get("lease");
  if (typeof lease === "string") {
    yield { ...span, target: "lease", relation, operand: leaseIn(part, lease) };
  }
}

const leaseIn = (part: Part, lease = "0"): LeaseId =>
  lease === "0" ? NO_LEASE : placed(part, () => readLease(lease));

/** The value whose JSON is `text`: a string is text, or bytes in base64. */
function readValue({ place }: Part, text: string, encoding: unknown): Value {
  if (!text.startsWith('"')) {
    if (encoding === undefined) return { kind: "json", json: text };
    throw invalidRequest(`${place} value is not base64, which is a string`);
  }
  const string: string = JSON.parse(text);
  if (encoding === undefined) return { kind: "text", text: string };
  return { kind: "bytes", bytes: bytesOfBase64(string, `${place} value`) };
}

/** As a raw read answers it. */
function bytesOf(value: Value): Uint8Array {
  if (value.kind === "bytes") return value.bytes;
  return utf8Bytes(value.kind === "text" ? value.text : value.json);
}

type Encoding = "base64" | undefined;

const oneKey = (part: Part, text: string, encoding: Encoding): KeySpan => ({
  key: placed(part, () => readKey(text, encoding)),
  end: null,
});

function keysBelow(part: Part, text: string, encoding: Encoding): KeySpan {
  const key = placed(part, () =>
    encoding === undefined ? prefixFromText(text) : readKey(text, encoding),
  );
  return spanOfPrefix(key);
}

/** Says where the key or lease stands that is refused. */
function placed<Read>({ place }: Part, read: () => Read): Read {
  try {
    return read();
  } catch (error) {
    throw error instanceof RequestError ? invalidRequest(`${place}: ${error.message}`) : error;
  }
}

function checked<Schema extends TSchema>(check: TypeCheck<Schema>, part: Part): Static<Schema> {
  const { place }: Part = part;
  const parsed: unknown = part.parsed;
  if (check.Check(parsed)) return parsed;
  throw invalidPart({ type: place, valueError: check.Errors(parsed).First() });
}

/** The texts of an object's values, by their names. */
function textsOf({ parsed, text }: Part): Texts {
  const parts = partsOf(text);
  return new Map(Object.keys(parsed ?? {}).map((name, at) => [name, parts[at] ?? ""]));
}
