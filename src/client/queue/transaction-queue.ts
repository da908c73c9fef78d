/** Adds jobs as part of a transaction, so that they exist only if it commits. */
import type { StandardSchema } from "../arguments/schema";
import { storable } from "../arguments/storable";
import { Scope } from "../keys/scope";
import type { TransactionState } from "../keys/transact-state";
import type { Storable, StoredValue } from "../model/values";
import { type AddResult, type JobOptions, jobSettings } from "./options";
import type { QueueStore } from "./store";

/** The queue that `tx.queue` returns. */
export class TransactionQueue<Value = StoredValue> {
  /** @internal */
  constructor(
    private readonly store: QueueStore,
    private readonly state: TransactionState,
    private readonly schema: StandardSchema<unknown> | undefined,
  ) {}

  /** Adds a job when the transaction commits. It counts as one read and two writes. */
  add(value: Value & Storable<Value>, options: JobOptions = {}): Promise<AddResult> {
    const { state, store } = this;
    const { calls } = store.client;
    calls.checkOptions("queue.add", options);
    const { delayMs, id } = jobSettings(options, calls.runtime);
    const job = { kind: "set", value: storable(value), scope: new Scope("", this.schema) } as const;
    const entry = store.enqueue(id, delayMs);
    const key = store.key("jobs", id);
    return state.change(key, (item) => {
      if (item !== null) return { id, added: false };
      state.buffer(key, job);
      state.buffer(entry.set, { kind: "set", value: storable(entry.value), scope: new Scope() });
      return { id, added: true };
    });
  }
}
