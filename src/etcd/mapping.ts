/** How etcd's clients see our revisions, keys, values and leases. */
import { compareBytes, latin1Bytes, readUtf8, utf8Bytes } from "../base/bytes";
import { keyOfBytes } from "../model/key";
import type { KeySpan } from "../model/txn";
import {
  type Key,
  type KeyValue,
  type LeaseId,
  leaseId,
  NO_LEASE,
  type Revision,
  revision,
  type Value,
} from "../model/types";
import type { NodeFacts } from "../service/service";
import type { Draft } from "./protocol/messages";

/** An empty store is at revision 1 for etcd, and at 0 here. */
export const toEtcd = (at: Revision): number => at + 1;
/** One that is too great to be exact becomes another that is as far in the future. */
export const fromEtcd = (at: number): Revision =>
  revision(Math.min(at - 1, Number.MAX_SAFE_INTEGER));

/** One key without `rangeEnd`; with the byte 0 as `rangeEnd`, all from `key` on. */
export function spanOf(key: Uint8Array, rangeEnd: Uint8Array): KeySpan {
  const isOpen = rangeEnd.length === 1 && rangeEnd[0] === 0;
  const end = isOpen ? ("" as Key) : keyOfBytes(rangeEnd);
  return { key: keyOfBytes(key), end: rangeEnd.length === 0 ? null : end };
}

/** No key lies in it. */
export const NO_KEYS: KeySpan = { key: "\0" as Key, end: "\0" as Key };

export const bytesOf = (key: Key): Uint8Array => latin1Bytes(key);

/** As text if it is UTF-8, so that other clients can read it. */
export function valueFrom(bytes: Uint8Array): Value {
  const text = readUtf8(bytes, 0, bytes.length);
  // Invalid bytes decode to the replacement character, but valid text may contain it too.
  const isText = !text.includes("\ufffd") || compareBytes(utf8Bytes(text), bytes) === 0;
  return isText ? { kind: "text", text } : { kind: "bytes", bytes };
}

export function bytesOfValue(value: Value): Uint8Array {
  if (value.kind === "bytes") return value.bytes;
  return utf8Bytes(value.kind === "text" ? value.text : value.json);
}

export const keyValueOf = (item: KeyValue): Draft<"KeyValue"> => ({
  key: bytesOf(item.key),
  create_revision: toEtcd(item.createRevision),
  mod_revision: toEtcd(item.modRevision),
  version: item.version,
  value: bytesOfValue(item.value),
  lease: idOfLease(item.lease ?? NO_LEASE),
});

/** For etcd a lease's number has a sign. */
export const leaseOf = (id: bigint): LeaseId => leaseId(BigInt.asUintN(64, id));
export const idOfLease = (lease: LeaseId): bigint => BigInt.asIntN(64, BigInt(lease));

/** Makes the header of every answer. */
export class Headers {
  readonly #node: NodeFacts;
  /** Converted again when it changes, which it does once in a restored cluster. */
  #cluster = { id: "", number: 0n };
  readonly #memberId: bigint;

  constructor(node: NodeFacts) {
    this.#node = node;
    this.#memberId = BigInt(node.status.vitals().id);
  }

  /** The present one of this node. */
  get revision(): Revision {
    return this.#node.status.vitals().revision;
  }

  /** Of answers that are about members: they are no part of what has revisions. */
  withoutRevision(): Draft<"ResponseHeader"> {
    return { ...this.at(), revision: 0 };
  }

  /** `at` is what was read or written, or the present revision. */
  at(at?: Revision): Draft<"ResponseHeader"> {
    const { clusterId: id, revision: current, term } = this.#node.status.vitals();
    if (id !== this.#cluster.id) {
      // Go's clients print it, and some others keep it as a signed number.
      this.#cluster = { id, number: BigInt.asUintN(63, BigInt(`0x${id.slice(0, 16)}`)) };
    }
    return {
      cluster_id: this.#cluster.number,
      member_id: this.#memberId,
      revision: toEtcd(at ?? current),
      raft_term: term,
    };
  }
}
