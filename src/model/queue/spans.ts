/** The keys that job operations cover, for rights and for conflicts within a transaction. */
import { type KeySpan, spanOfPrefix } from "../txn";
import type { Key } from "../types";
import { QUEUE_FOLDERS, queueKey } from "./keys";

/** All keys under `NAME/`. An account needs its rights on these. `0` follows the slash. */
export const queueSpan = (queue: Key): KeySpan & { readonly queue: Key } => ({
  key: `${queue}/` as Key,
  end: `${queue}0` as Key,
  queue,
});

/** The keys that an operation on the queue can change. */
export const folderSpans = (queue: Key): readonly KeySpan[] =>
  QUEUE_FOLDERS.map((folder) => spanOfPrefix(queueKey(queue, folder)));
