/** Requests at and around the limits of a scenario. `KeyClients` checks their outcomes. */
import { textToKey } from "../../../src/model/key";
import { KEY_BYTES_MAX } from "../../../src/model/limits";
import type { RequestLimits } from "../../../src/model/request-limits";
import { type Compare, type Operation, spanOfPrefix, type Txn } from "../../../src/model/txn";
import { NO_LEASE, type Value } from "../../../src/model/types";
import { scaledDown } from "../draw-limits";
import { excessOf } from "../models/request-size";
import { txnOf } from "./key-apis";

const PREFIX = "limit/";
/** The key that gets the padded values. */
export const LARGEST_VALUE_KEY = `${PREFIX}value`;
const KEY_BYTES = scaledDown(KEY_BYTES_MAX);

export interface LimitRequest {
  readonly shape: Shape;
  /** By how many bytes or operations it exceeds the limit. */
  readonly excess: number;
  readonly valueKind: "text" | "bytes";
}

interface Parts extends RequestLimits {
  /** A put of a unique value, with `padding` further bytes. */
  put(name: string, padding?: number): Operation;
}

/** Shapes whose size is the limit on bytes. Each spends `padding` on another part of a request. */
const FILLED = {
  value: ({ put }, padding) => txnOf(put("value", padding)),
  key: ({ put, requestBytesMax }, padding) =>
    txnOf(put("k".repeat(Math.min(KEY_BYTES, requestBytesMax - 32) - PREFIX.length), padding)),
  "all operations": ({ put, txnOperationsMax }, padding) =>
    txnOf(...times(txnOperationsMax, (at) => put(`${at}`, at === 0 ? padding : 0))),
  "both branches": ({ put }, padding) => ({
    compares: [isAbsent(0)],
    success: [put("value", padding >> 1)],
    failure: [put("value", padding - (padding >> 1))],
  }),
  "compared value": ({ put }, padding) => ({
    compares: [{ ...isAbsent(0), target: "value", operand: new Uint8Array(padding).fill(0x78) }],
    success: [],
    failure: [put("value")],
  }),
  prefixes({ put, requestBytesMax, txnOperationsMax }, padding) {
    const bytes = Math.min(KEY_BYTES, requestBytesMax >> 3);
    const count = Math.min(txnOperationsMax, Math.floor(requestBytesMax / (2 * bytes))) - 1;
    const deletes = times(count, (at) => deletePrefix(`${PREFIX}p${at}`.padEnd(bytes, "p")));
    return txnOf(...deletes, put("value", padding));
  },
} satisfies Record<string, (parts: Parts, padding: number) => Txn>;

/** Shapes that have `count` conditions, or `count` operations in one branch. */
const COUNTED = {
  operations: ({ put }, count) => txnOf(...times(count, (at) => put(`${at}`))),
  conditions: ({ put }, count) => ({ ...txnOf(put("0")), compares: times(count, isAbsent) }),
  "nested operations"({ put }, count) {
    const failure = times(count - 2, (at) => put(`${at}`));
    return txnOf({ op: "txn", compares: [], success: [put("0")], failure });
  },
} satisfies Record<string, (parts: Parts, count: number) => Txn>;

export type Shape = keyof typeof FILLED | keyof typeof COUNTED;
export const SHAPES = [...Object.keys(FILLED), ...Object.keys(COUNTED)] as readonly Shape[];

const isFilled = (shape: Shape): shape is keyof typeof FILLED => shape in FILLED;

/** `id` makes the written values unique. */
export function limitTxn(request: LimitRequest, limits: RequestLimits, id: number): Txn {
  const { excess, shape, valueKind } = request;
  const parts = (): Parts => {
    let puts = 0;
    const put = (name: string, padding = 0) =>
      putOf(PREFIX + name, paddedValue(valueKind, `v${id}.${puts++}`, padding));
    return { ...limits, put };
  };
  if (!isFilled(shape)) return COUNTED[shape](parts(), limits.txnOperationsMax + excess);
  const unpadded = excessOf(FILLED[shape](parts(), 0), limits);
  return FILLED[shape](parts(), excess - unpadded.bytes);
}

/** Deletes what the requests have written, which frees the quota and shrinks later snapshots. */
export const clearingTxn = (id: number): Txn =>
  txnOf(deletePrefix(PREFIX), putOf("limit-cleared", { kind: "text", text: `v${id}` }));

/** A text has a character of several bytes, because the limits count bytes. */
function paddedValue(kind: LimitRequest["valueKind"], name: string, padding: number): Value {
  const text = `${name}€${".".repeat(padding)}`;
  if (kind === "text") return { kind, text };
  return { kind, bytes: new TextEncoder().encode(text).fill(0xff, 0, 1) };
}

function putOf(name: string, value: Value): Operation {
  return { op: "put", key: textToKey(name), value, lease: NO_LEASE, wantsPrevious: false };
}

function deletePrefix(prefix: string): Operation {
  return { op: "delete", ...spanOfPrefix(textToKey(prefix)), wantsPrevious: false };
}

function isAbsent(position: number): Compare {
  const key = textToKey(`${PREFIX}absent-${position}`);
  return { key, end: null, target: "version", relation: "equal", operand: 0 };
}

const times = <Item>(count: number, create: (position: number) => Item): Item[] =>
  Array.from({ length: count }, (_, position) => create(position));
