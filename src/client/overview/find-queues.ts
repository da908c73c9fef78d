/** Lists the queues with jobs, kept results, workers or a pause that the account may read. */
import type { Client } from "../client";
import type { CallOptions } from "../http/call";
import { takeItems } from "../keys/pages";
import { type QueueStatus, toQueueStatus } from "../queue/reads";

export interface FindOptions extends CallOptions {
  /** Finds only the queues whose names have this prefix. */
  readonly prefix: string;
  /** Finds only those whose names contain this, in any case. */
  readonly search?: string | undefined;
  /** Default: all queues. */
  readonly limit?: number;
  /** Leaves `workers` empty, which is cheaper. */
  readonly countsOnly?: true;
}

/** Returns the status of each queue, ordered by name, and whether others may follow the limit. */
export async function findQueues(
  client: Client,
  { countsOnly, limit = Number.POSITIVE_INFINITY, prefix, search, ...bounds }: FindOptions,
): Promise<{ readonly items: readonly QueueStatus[]; readonly more: boolean }> {
  const { items, more } = await takeItems(limit, (position) =>
    client.queuePage({ ...position, prefix, search, counts_only: countsOnly }, bounds),
  );
  return { items: items.map(toQueueStatus), more };
}
