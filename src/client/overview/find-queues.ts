/** Lists the queues that have jobs, workers or a pause, and that the account may read. */
import type { Client } from "../client";
import type { CallOptions } from "../http/call";
import { pages } from "../keys/pages";
import { type QueueStatus, toQueueStatus } from "../queue/reads";

export interface FindOptions extends CallOptions {
  /** Finds only the queues whose names have this prefix. */
  readonly prefix: string;
  /** Leaves `workers` empty, which is cheaper. */
  readonly countsOnly?: true;
}

/** Returns the status of each queue, ordered by name. */
export async function findQueues(client: Client, options: FindOptions): Promise<QueueStatus[]> {
  const { countsOnly, prefix, ...bounds } = options;
  const read = (cursor?: string) =>
    client.queuePage({ prefix, cursor, counts_only: countsOnly }, bounds);
  return (await Array.fromAsync(pages(read))).flat().map(toQueueStatus);
}
