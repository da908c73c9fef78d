/**
 * The keys of a job queue, which all lie under `NAME/`.
 *
 *     jobs/ID              the job's value, which is written once
 *     ready/POSITION/ID    the job waits for a worker; `positions.ts` explains the order
 *     delayed/POSITION/ID  the job waits for the time in POSITION
 *     active/WORKER/ID     the job is claimed; the key's `mod_revision` is the fencing token
 *     dead/ID              the job has used up its attempts, or its error was unrecoverable
 *     workers/WORKER       exists as long as the worker's lease or TTL
 *     workers/~/paused     no worker may claim a job
 *
 * No job needs the *side keys* in order to run:
 *
 *     delayed/~note/ID        the POSITION and the last error of a job; it has a TTL
 *     delayed/~done/ID        the record of a completed job, with its result; it has a TTL
 *     delayed/~once/ID        the ID was added with `once`; it has a TTL
 *     delayed/~run/TOKEN/ID   the start and the progress of an attempt; it has the worker's lease
 *     delayed/~worker/WORKER  the host and the process of a worker; it has its lease
 *     delayed/~imported/X     jobs that an unfinished `balsa import` has written
 *
 * A job has exactly one state key, and one entry deletes it and writes the next. No key of a job
 * has a lease, so a crash loses none. A claim is valid while its worker's key exists.
 *
 * The folders can also contain an application's keys, and those of a queue such as `NAME/active`.
 * A state key belongs to this queue only if it has the right form and its job exists.
 *
 * The functions take either the store's `Key` or the client's text, and return the same type.
 */
import { POSITION } from "./positions";

/** The longest name of a queue and ID of a job. Together they fit in every key of the queue. */
export const QUEUE_NAME_BYTES_MAX = 512;
export const JOB_ID_BYTES_MAX = 256;

export const QUEUE_FOLDERS = ["jobs", "ready", "delayed", "active", "dead", "workers"] as const;
export type Folder = (typeof QUEUE_FOLDERS)[number];

export const STATE_FOLDERS = ["ready", "delayed", "active", "dead"] as const;
export type StateFolder = (typeof STATE_FOLDERS)[number];
export type WaitingFolder = "ready" | "delayed";

/** Matches the slash after the name of a queue. Its group is the folder. */
export const FOLDER = new RegExp(`/(?=(${QUEUE_FOLDERS.join("|")})/)`, "g");

/** Returns a key of a queue, or the prefix of a folder. */
export const queueKey = <Text extends string>(queue: Text, folder: Folder, rest = ""): Text =>
  `${queue}/${folder}/${rest}` as Text;

/** Returns the prefix of the positions in a folder. It excludes side keys and nested queues. */
export const waitingPrefix = <Text extends string>(queue: Text, folder: WaitingFolder): Text =>
  queueKey(queue, folder, "0");

type SideKind = "done" | "imported" | "note" | "once" | "run" | "worker";

/** Side keys lie in `delayed`, after all positions, so that a queue has only six folders. */
export const sideKey = <Text extends string>(queue: Text, kind: SideKind, rest: string): Text =>
  queueKey(queue, "delayed", `~${kind}/${rest}`);

/** Returns the text that the side keys of one kind contain, in a queue of any name. */
export const sideFolder = (kind: SideKind): string => sideKey<string>("", kind, "");

export const runKey = <Text extends string>(queue: Text, token: number, id: string): Text =>
  sideKey(queue, "run", `${token}/${id}`);

export const pausedKey = <Text extends string>(queue: Text): Text =>
  queueKey(queue, "workers", "~/paused");

/** Returns the key of a claim, or without `id` the prefix of all claims of the worker. */
export const claimKey = <Text extends string>(queue: Text, worker: string, id = ""): Text =>
  queueKey(queue, "active", `${worker}/${id}`);

/** The keys whose existence makes an add skip its job. */
export const rivalKeys = <Text extends string>(queue: Text, id: string, once: boolean): Text[] =>
  once
    ? [queueKey(queue, "jobs", id), sideKey(queue, "once", id), sideKey(queue, "done", id)]
    : [queueKey(queue, "jobs", id)];

/** A worker's ID is random, so a plain word in its place is the name of something else. */
const WORD = /^[a-z]{0,15}$/i;

/** The `pause` of 0.14.0 counts a worker whose ID has another ending as too old to obey. */
const WORKER_MARK = "ba15a001";

/** Turns at least 24 random hex digits into an ID of the usual 32. */
export const workerIdOf = (randomHex: string): string => randomHex.slice(-24) + WORKER_MARK;

const WORKER_KEY = new RegExp(`./workers/[0-9a-f]{24}${WORKER_MARK}$`, "s");

/** Whether `key` is that of a worker with an ID from `workerIdOf`, in a queue of any name. */
export const isKeyOfWorker = (key: string): boolean => WORKER_KEY.test(key);

export const isWorkerId = (text: string): boolean => !WORD.test(text) && !text.includes("/");

/**
 * Splits what follows the folder in a state key into its position or worker, and its ID. Returns
 * null if it has another form.
 */
export function splitState(folder: StateFolder, rest: string): [part: string, id: string] | null {
  if (folder === "dead") return rest === "" ? null : ["", rest];
  const slash = rest.indexOf("/");
  if (slash < 0 || slash === rest.length - 1) return null;
  const part = rest.slice(0, slash);
  const isValid = folder === "active" ? isWorkerId(part) : POSITION.test(part);
  return isValid ? [part, rest.slice(slash + 1)] : null;
}
