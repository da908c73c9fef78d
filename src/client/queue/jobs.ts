/** The transactions of producers and operators. `store.ts` has the keys. */

import type { CallOptions } from "../http/call";
import type { InputValue } from "../keys/txn";
import { QueueStore } from "./store";

export class JobStore extends QueueStore {
  /** Returns false if a job with this ID exists. */
  async add(
    id: string,
    value: InputValue,
    delayMs: number,
    options: CallOptions,
    validate?: () => Promise<unknown>,
  ) {
    const key = this.key("jobs", id);
    const then = [{ set: key, value }, this.enqueue(id, delayMs)];
    const txn = { if: [{ key, exists: false }], then };
    return (await this.client.keyCalls.txn(txn, options, validate)).succeeded;
  }

  /** Makes a dead job ready again, or deletes it. Returns false if no such job is dead. */
  async resolveDead(id: string, action: "retry" | "remove", options: CallOptions) {
    const key = this.key("dead", id);
    const next = action === "retry" ? this.enqueue(id, 0) : { delete: this.key("jobs", id) };
    const txn = { if: [{ key, exists: true }], then: [{ delete: key }, next] };
    return (await this.client.keyCalls.txn(txn, options)).succeeded;
  }
}
