/** What clients with accounts ask for. */

import type { Command, CommandResult } from "../../src/model/command";
import type { Compare, RangeOperation, Txn } from "../../src/model/txn";
import { type Key, type LeaseId, NO_LEASE } from "../../src/model/types";
import type { GuardedNode } from "../../src/service/guarded-node";

export const DEEDS = ["read", "watch", "set", "change", "grant", "attach", "renew", "end"] as const;
/** Random scenarios draw from `DEEDS`. Only scripts use the range requests. */
export type DeedKind = (typeof DEEDS)[number] | "readRange" | "deleteRange";
export type WritingKind = Exclude<DeedKind, "read" | "readRange" | "watch" | "renew">;

/** The key that it is about, and the key of a condition or the end of a range. */
export type KeyPair = readonly [key: Key, other: Key];

/** How long each step may take. Units: ms. */
export const TIMEOUT_MS = 500;
const TTL_MS = 3000;

const exists = (key: Key): Compare => ({
  ...{ key, end: null, target: "version", relation: "greater", operand: 0 },
});
const rangeOf = (key: Key, end: Key | null = null): RangeOperation => ({
  ...{ op: "range", key, end },
  options: { limit: 0, revision: 0, keysOnly: false, countOnly: false },
});

export const lookingAt = ([key, other]: KeyPair): Txn => ({
  compares: [exists(other)],
  success: [rangeOf(key)],
  failure: [rangeOf(key)],
});

export const readingRange = ([key, end]: KeyPair): Txn => ({
  compares: [],
  success: [rangeOf(key, end)],
  failure: [],
});

export function commandOf(
  kind: WritingKind,
  [key, other]: KeyPair,
  { lease, text }: { readonly lease: LeaseId; readonly text: string },
): Command {
  const value = { kind: "text", text } as const;
  const put = { op: "put", key, value, lease: NO_LEASE, wantsPrevious: false } as const;
  const txn = { op: "txn", idempotencyKey: null, compares: [], failure: [] } as const;
  switch (kind) {
    case "set":
      return { op: "set", key, value, condition: null, idempotencyKey: null };
    case "change":
      return { ...txn, compares: [exists(other)], success: [put], failure: [put] };
    case "attach":
      return { ...txn, success: [{ ...put, lease }] };
    case "deleteRange":
      return { ...txn, success: [{ op: "delete", key, end: other, wantsPrevious: false }] };
    case "grant":
      return { op: "grant", idempotencyKey: null, lease: NO_LEASE, ttlMs: TTL_MS };
    case "end":
      return { op: "revoke", idempotencyKey: null, leases: [lease], isExpiry: false };
  }
}

/** Has a node carry a command out, by the call that is there for it. */
export async function submitTo(node: GuardedNode, command: Command): Promise<CommandResult> {
  switch (command.op) {
    case "set":
      return node.propose(command, TIMEOUT_MS);
    case "txn": {
      const { compares, failure, success } = command;
      const options = { idempotencyKey: null, timeoutMs: TIMEOUT_MS };
      return (await node.transact({ compares, failure, success }, options)).result;
    }
    case "grant":
    case "revoke":
      return node.changeLease(command, TIMEOUT_MS);
    default:
      throw new Error(`no client with an account does ${command.op}`);
  }
}
