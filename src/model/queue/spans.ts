import { type KeySpan, spanOfPrefix } from "../txn";
import type { Key } from "../types";
import { QUEUE_FOLDERS, queueKey } from "./keys";

/** The keys that an operation on the queue can change. */
export const folderSpans = (queue: Key): readonly KeySpan[] =>
  QUEUE_FOLDERS.map((folder) => spanOfPrefix(queueKey(queue, folder)));
