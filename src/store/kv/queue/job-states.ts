/** Reads and encodes the state keys of jobs. `model/queue/keys.ts` describes them. */
import { readUtf8, utf8Bytes } from "../../../base/bytes";
import type { ValueSlice } from "../../../codec/value-slice";
import { textOfKey } from "../../../model/key";
import { queueKey, type StateFolder, splitState } from "../../../model/queue/keys";
import { isPriority, priorityOf } from "../../../model/queue/positions";
import { type Key, NO_LEASE, type Revision } from "../../../model/types";
import { type ItemFields, NO_DEADLINE } from "../item-bytes";
import type { KvState } from "../kv-state";

/** The value of a state key. Only claims and dead letters store the priority. */
export interface StateValue {
  readonly attempts: number;
  readonly priority: number;
  /** Whether the job may be what killed its last worker. */
  readonly isSuspect: boolean;
}

/** A well-formed state key. Its job may not exist. */
export interface JobState extends StateValue {
  readonly key: Key;
  readonly revision: Revision;
  readonly folder: StateFolder;
  /** The position or the worker. It is empty for a dead letter. */
  readonly part: string;
  readonly id: Key;
}

/** A larger value is not a state, a note or a dead letter, and is never parsed. */
const STATE_BYTES_MAX = 256;
const RECORD_BYTES_MAX = 64 * 1024;

export const NEW_JOB: StateValue = { attempts: 0, priority: 0, isSuspect: false };
const FIRST_CLAIM: StateValue = { ...NEW_JOB, attempts: 1 };

/** Returns a key's newest version. Like every item, it is valid until the next one is opened. */
export const newestOf = (state: KvState, key: Key): ItemFields | null =>
  state.currentVersion(state.versions.idOf(key));

/** Returns the text of a JSON value, or null for another kind or a larger one. */
export const jsonOf = (item: ItemFields | null, bytesMax = RECORD_BYTES_MAX): string | null =>
  item === null || item.kind !== "json" || item.valueEnd - item.valueStart > bytesMax
    ? null
    : readUtf8(item.bytes, item.valueStart, item.valueEnd);

/** Returns the members of a JSON object. Any other value has none that a queue uses. */
export function membersOf(json: string | null): Readonly<Record<string, unknown>> {
  try {
    return Object(JSON.parse(json ?? "null"));
  } catch {
    // Only corrupt memory holds invalid JSON. The node's own checks detect and report that.
    return {};
  }
}

/** Parses a key of a folder. Returns null if the key or its value has another form. */
export function parseState(
  queue: Key,
  folder: StateFolder,
  item: ItemFields,
  key = item.key(),
): JobState | null {
  const parts = splitState(folder, key.slice(queueKey(queue, folder).length));
  if (parts === null || textOfKey(key) === null) return null;
  const value = parseValue(folder, item);
  if (value === null) return null;
  const [part, id] = parts;
  const { attempts, isSuspect } = value;
  const priority = folder === "ready" || folder === "delayed" ? priorityOf(part) : value.priority;
  return {
    key,
    revision: item.modRevision,
    folder,
    part,
    id: id as Key,
    attempts,
    priority,
    isSuspect,
  };
}

function parseValue(folder: StateFolder, item: ItemFields): StateValue | null {
  const json = jsonOf(item, folder === "dead" ? RECORD_BYTES_MAX : STATE_BYTES_MAX);
  if (folder !== "dead" && json === '{"attempts":0}') return NEW_JOB;
  if (folder !== "dead" && json === '{"attempts":1}') return FIRST_CLAIM;
  const { attempts, error, failedAtMs, priority, suspect } = membersOf(json);
  if (typeof attempts !== "number" || !Number.isSafeInteger(attempts) || attempts < 0) return null;
  if (folder === "dead" && (typeof error !== "string" || typeof failedAtMs !== "number"))
    return null;
  return { attempts, priority: isPriority(priority) ? priority : 0, isSuspect: suspect === true };
}

export function jsonSlice(json: string): ValueSlice {
  const bytes = utf8Bytes(json);
  return { kind: "json", bytes, start: 0, end: bytes.length };
}

const USUAL_VALUES = [jsonSlice('{"attempts":0}'), jsonSlice('{"attempts":1}')];

/** Encodes the value of a waiting job, or with its priority that of a claim. */
export function encodeState(attempts: number, isSuspect: boolean, priority = 0): ValueSlice {
  const usual = isSuspect || priority > 0 ? undefined : USUAL_VALUES[attempts];
  const suspect = isSuspect ? ',"suspect":true' : "";
  return usual ?? jsonSlice(`{"attempts":${attempts}${suspect}${priorityMember(priority)}}`);
}

/** The default is never stored. */
export const priorityMember = (priority: number): string =>
  priority > 0 ? `,"priority":${priority}` : "";

/** Whether an item of the folder `workers` was written by a worker. */
export const isWorkerKey = (item: ItemFields | null): boolean =>
  item !== null &&
  (item.lease !== NO_LEASE || item.deadlineMs !== NO_DEADLINE) &&
  jsonOf(item, "null".length) === "null";
