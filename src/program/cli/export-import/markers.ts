/**
 * Lets a repeated import skip the jobs that workers have completed since it was interrupted.
 *
 * A completed job leaves no key. So each transaction with jobs also writes a marker that lists
 * them, and an import that has finished removes its jobs from all markers. A marker names jobs, and
 * not lines, so it also applies if the input was edited, split or exported again. It lies among the
 * keys of its queue, so it needs no further rights, and is deleted with the queue.
 */
import { createHash } from "node:crypto";
import { messageOf } from "../../../base/thrown";
import { TXN_OPERATIONS_MAX } from "../../../model/limits";
import { sideFolder } from "../../../model/queue/keys";
import { inTransactions } from "../batches";
import type { Context } from "../context";
import type { ImportJob } from "./check";

const FOLDER = sideFolder("imported");
/** In base64, which makes 96 bits. */
const DIGEST_LENGTH = 16;

export interface Marker {
  readonly key: string;
  readonly jobDigests: readonly string[];
}

/** What an import removes when it has finished. */
export interface UsedMarkers {
  /** The keys of the markers that list only jobs of its input. */
  readonly whole: Set<string>;
  /** The markers that also list other jobs, each with only the jobs of the input. */
  readonly shared: Marker[];
}

export const parseJobDigests = (value: unknown): readonly string[] =>
  Array.isArray(value) ? value.map(String) : [];

const digestOf = (text: string): string =>
  createHash("sha256").update(text).digest("base64url").slice(0, DIGEST_LENGTH);

/** The position in a state key distinguishes a job from a later one with the same ID. */
export const jobDigestOf = ({ stateKey }: ImportJob): string => digestOf(stateKey);

export const markerPrefix = (queue: string): string => queue + FOLDER;

export const isMarkerKey = (key: string): boolean =>
  key.endsWith(FOLDER, key.length - DIGEST_LENGTH);

export function createMarker(queue: string, jobs: readonly ImportJob[]): Marker {
  const jobDigests = jobs.map(jobDigestOf);
  return { key: markerPrefix(queue) + digestOf(jobDigests.join()), jobDigests };
}

/** A failure is only a warning, because an error would make the user repeat a complete import. */
export async function clearMarkers(
  context: Context,
  { shared, whole }: UsedMarkers,
): Promise<void> {
  try {
    for (const batch of inTransactions(whole, TXN_OPERATIONS_MAX, (key) =>
      Buffer.byteLength(key),
    )) {
      await context.client.txn({ then: batch.map((key) => ({ delete: key })) });
    }
    for (const marker of shared) await removeJobs(context, marker);
  } catch (error) {
    const left = `its keys in QUEUE${FOLDER} were not deleted: ${messageOf(error)}`;
    context.terminal.printError(`balsa: warning: the import is complete, but ${left}`);
  }
}

/** Uses compare-and-swap, because an import of the other jobs may finish at the same time. */
async function removeJobs({ client }: Context, { jobDigests, key }: Marker): Promise<void> {
  for (;;) {
    const [stored] = (await client.page({ prefix: key, limit: 1 })).items;
    if (stored?.key !== key) return;
    const others = parseJobDigests(stored.value).filter((digest) => !jobDigests.includes(digest));
    const { succeeded } = await client.txn({
      if: [{ key, mod_revision: stored.mod_revision }],
      then: [others.length > 0 ? { set: key, value: others } : { delete: key }],
    });
    if (succeeded) return;
  }
}
