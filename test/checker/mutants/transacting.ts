/** Script helpers for sequential transactions on one key. */

import type { Command } from "../../../src/model/command";
import { textToKey } from "../../../src/model/key";
import type { Operation } from "../../../src/model/txn";
import { type Key, NO_LEASE } from "../../../src/model/types";
import type { Stage } from "./script";

const KEY = textToKey("key");
/** How long a client waits. Units: ms. */
const TIMEOUT_MS = 500;

/** A put. A null text keeps the current value, which must exist. */
export const put = (text: string | null, key: Key = KEY): Operation => ({
  op: "put",
  key,
  value: text === null ? null : { kind: "text", text },
  lease: NO_LEASE,
  wantsPrevious: false,
});
export const get: Operation = {
  op: "range",
  key: KEY,
  end: null,
  options: { limit: 0, revision: 0, keysOnly: false, countOnly: false },
};
export const remove: Operation = { op: "delete", key: KEY, end: null, wantsPrevious: false };

/** Sends a transaction to the leader, and checks its response and that of a retry. */
export function transact(stage: Stage, success: readonly Operation[]): { askAgain(): void } {
  const { run } = stage;
  const id = run.clients.history.operations.length + 1000;
  const txn = { op: "txn", compares: [], success, failure: [] } as const;
  write(stage, id, { ...txn, idempotencyKey: `txn-${id}` });
  return {
    askAgain() {
      run.cluster.act(() => run.clients.retry(id, stage.kit.leader(), TIMEOUT_MS));
      stage.kit.run(TIMEOUT_MS);
    },
  };
}

/** Compacts the history. */
export const compactHistory = (stage: Stage): void =>
  write(stage, 0, { op: "compact", idempotencyKey: null, revision: stage.run.past.revisionAt(1) });

function write({ kit, run }: Stage, id: number, command: Command): void {
  kit.until(() => run.past.isKeptOn(kit.leader()));
  run.cluster.act(() => run.clients.write(id, kit.leader(), command, TIMEOUT_MS));
  kit.run(TIMEOUT_MS);
}
