/** Builds a large backup directly, so that a test can start with a million keys. */

import { closeSync, openSync, writeSync } from "node:fs";
import { join } from "node:path";
import { encodeCommand } from "../../../src/codec/commands";
import { encodeEntry } from "../../../src/codec/entries";
import type { Command } from "../../../src/model/command";
import { textToKey } from "../../../src/model/key";
import { HISTORY_LEVEL } from "../../../src/model/levels";
import { ALWAYS, setTxn } from "../../../src/model/single-key";
import {
  clusterId,
  initialConfiguration,
  leaseId,
  logIndex,
  NO_LEASE,
  term,
} from "../../../src/model/types";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { encodeSnapshot } from "../../../src/store/snapshots/snapshot-format";
import { bulkKey } from "./bulk";

/** Values are sliced from a random pool of this size, for speed. */
const POOL_BYTES = 65_536;
/** Enough for three nodes to restore a million keys each on a busy machine. */
const FOUNDING_MS_MAX = 120_000;
const TIME_MS = 1_700_000_000_000;

export interface FoundingData {
  readonly keys: number;
  readonly valueBytes: number;
  /** Defaults to the keys of `writeBulk`. */
  readonly keyOf?: (at: number) => string;
  /** Gives each key a lease of its own. */
  readonly leaseTtlMs?: number;
}

function stateOf({ keyOf = bulkKey, keys, leaseTtlMs, valueBytes }: FoundingData): KvProjection {
  const projection = new KvProjection();
  const apply = (command: Command) => {
    const place = { index: logIndex(projection.appliedIndex + 1), term: term(1), timeMs: TIME_MS };
    projection.apply(encodeEntry({ kind: "command", command: encodeCommand(command) }, place));
  };
  if (leaseTtlMs) apply({ op: "raiseLevel", idempotencyKey: null, level: HISTORY_LEVEL });
  let pool = new Uint8Array(0);
  for (let at = 0, from = POOL_BYTES; at < keys; at++, from += valueBytes) {
    if (from + valueBytes > pool.length) {
      pool = crypto.getRandomValues(new Uint8Array(POOL_BYTES));
      from = 0;
    }
    const bytes = pool.slice(from, from + valueBytes);
    const value = { kind: "bytes", bytes } as const;
    const key = textToKey(keyOf(at));
    const lease = leaseTtlMs ? leaseId(at + 1) : NO_LEASE;
    if (leaseTtlMs) apply({ op: "grant", idempotencyKey: null, lease, ttlMs: leaseTtlMs });
    apply({ op: "txn", idempotencyKey: null, ...setTxn(key, value, ALWAYS, lease) });
  }
  return projection;
}

/** Writes a backup with `data` to `folder` and returns its path. */
export function foundingData(folder: string, data: FoundingData): string {
  const path = join(folder, "founding.backup");
  const cut = stateOf(data).openView();
  const configuration = { index: logIndex(0), configuration: initialConfiguration([]) };
  const file = openSync(path, "w");
  for (const piece of encodeSnapshot(cut, { clusterId: clusterId("none"), configuration })) {
    writeSync(file, piece);
  }
  closeSync(file);
  cut.release();
  return path;
}

/** Returns the options for a cluster that starts with `data`. */
export const foundedWith = (data: FoundingData, flags: readonly string[] = []) => ({
  flags: (folder: string) => ["--restore", foundingData(folder, data), ...flags],
  readyMs: FOUNDING_MS_MAX,
});
