/** Follows the keys that entries change, and reports those that can belong to a queue. */
import type { Key } from "../../model/types";
import type { ChangeReader } from "../../store/kv/change-reader";
import { foldersOf } from "../../store/kv/queue/queue-monitor";

/** Matching more changes at once would block the node. No operation on jobs makes as many. */
const CHANGES_MAX = 50_000;

export type OnQueueKey = (queue: Key, folder: string, key: Key, isDelete: boolean) => void;

export class QueueChanges {
  #position: number;

  constructor(private readonly changes: ChangeReader) {
    this.#position = changes.end;
  }

  /** Ignores all changes so far. Call it after a snapshot has replaced the state. */
  skip(): void {
    this.#position = this.changes.end;
  }

  /** Reports the changes since the last call. Returns false instead if there are too many. */
  read(onKey: OnQueueKey): boolean {
    const { changes } = this;
    const start = this.#position;
    const { end } = changes;
    this.#position = end;
    if (end - start > CHANGES_MAX || start < changes.first) return false;
    for (let position = start; position < end; position++) {
      const key = changes.keyAt(position);
      for (const [queue, folder] of foldersOf(key)) {
        if (folder !== "jobs") onKey(queue, folder, key, changes.isDeleteAt(position));
      }
    }
    return true;
  }
}
