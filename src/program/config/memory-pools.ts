/**
 * Every pool of memory that clients can fill, apart from the data. A new buffer needs a row here.
 *
 * The pools of one kind of load can be full together. Their sum must fit into the two spare copies
 * of the state (`memory-plan.ts`) from a limit of 512 MiB on, which a test checks. All kinds at
 * once would not fit, but they compete for one thread, so they do not peak together.
 */
import { LARGE_BUDGETS_MAX } from "../../actors/admission/large-transfers";
import { MEDIUM_BUDGETS_MAX } from "../../actors/admission/medium-transfers";
import { OWN_WAITING_SHARE, WAITER_BYTES } from "../../actors/admission/wait-list";
import { defaultLimits, type NodeLimits } from "../../actors/limits";
import { CALL_BYTES } from "../../api/grpc/h2/intake";
import { BATCH_STREAM_PENDING_BYTES_MAX } from "../../model/limits";
import { UNSENT_BYTES_MAX } from "../../platform/net/socket-options";
import { defaultStoreLimits } from "../../store/limits";

const MiB = 1024 * 1024;

export type Load = "writes" | "reads" | "watches" | "backups";

interface Pool {
  /** The setting is the memory limit divided by this, and at most its default. */
  readonly divisor: number;
  /** The bytes that one unit of the setting can occupy, under each load that fills the pool. */
  readonly bytes: { readonly [Kind in Load]?: number };
}

const TRANSFER_BUDGETS = LARGE_BUDGETS_MAX + MEDIUM_BUDGETS_MAX;

const POOLS = {
  /** Bodies and responses in transfer, including the jobs of claims. Each has two encodings. */
  largeBytesMax: {
    divisor: 128,
    bytes: { writes: 2 * TRANSFER_BUDGETS, reads: 2 * TRANSFER_BUDGETS },
  },
  /**
   * What waiting bodies have sent. If one list has it all, the other keeps its own part. It also
   * bounds the socket buffers of a crowd on the etcd port, which empty into these lists.
   */
  waitingBytesMax: { divisor: 4, bytes: { writes: 1 + OWN_WAITING_SHARE } },
  /** gRPC calls that are not admitted yet. A write that waits counts in the row above. */
  grpcCreditBytesMax: { divisor: 8, bytes: { reads: 1 } },
  /** Requests that wait for a slot, or for the memory of a medium or a large response. */
  admissionWaitersMax: {
    divisor: MiB / 32,
    bytes: { writes: WAITER_BYTES, reads: 2 * WAITER_BYTES },
  },
  proposalsMax: { divisor: MiB / 2, bytes: { writes: CALL_BYTES } },
  /** Reads that wait for the leader, and workers that wait for a job. */
  readsMax: { divisor: MiB / 32, bytes: { reads: WAITER_BYTES } },
  batchStreamsMax: { divisor: 4 * MiB, bytes: { reads: BATCH_STREAM_PENDING_BYTES_MAX } },
  /** Entries in flight to each of two followers, and the tail of the log. */
  windowBytesMax: { divisor: 128, bytes: { writes: 2 } },
  recentBytesMax: { divisor: 64, bytes: { writes: 1 } },
  /** Watches and lock waiters. */
  watchBytesMax: { divisor: 12, bytes: { watches: 1 } },
  /** Unread events, and as much again for the large ones that are being encoded. */
  watchBufferBytesMax: { divisor: 16, bytes: { watches: 2 } },
  gatewayLineBytesMax: { divisor: 16, bytes: { watches: 1 } },
  watchCacheBytes: { divisor: 64, bytes: { watches: 1 } },
  /**
   * The socket buffer of each stream, which control groups v2 count. The divisor also keeps the
   * 226 KiB of a client with two streams below a quarter of the limit.
   */
  watchStreamsMax: { divisor: MiB / 2, bytes: { watches: UNSENT_BYTES_MAX } },
  /** Versions that are replaced during a snapshot or a download stay until it ends. */
  snapshotLogBytesMax: { divisor: 8, bytes: { backups: 1 } },
  downloadBytesMax: { divisor: 16, bytes: { backups: 1 } },
} as const satisfies Partial<Record<keyof NodeLimits | "windowBytesMax" | "recentBytesMax", Pool>>;

export type PoolSizes = Readonly<Record<keyof typeof POOLS, number>>;

const NAMES = Object.keys(POOLS) as (keyof typeof POOLS)[];

/** Pools have their default sizes from a limit of 4 GiB on, and are smaller below it. */
export function sizePools(limitBytes: number): PoolSizes {
  const { recentBytesMax } = defaultStoreLimits;
  const usual = { ...defaultLimits, recentBytesMax, windowBytesMax: defaultLimits.window.bytesMax };
  const sizeOf = (name: keyof PoolSizes) =>
    Math.min(usual[name], Math.ceil(limitBytes / POOLS[name].divisor));
  return Object.fromEntries(NAMES.map((name) => [name, sizeOf(name)])) as PoolSizes;
}

/** The memory of all pools that one kind of load can fill. */
export function sumPools(sizes: PoolSizes, load: Load): number {
  const pools: Readonly<Record<keyof PoolSizes, Pool>> = POOLS;
  return NAMES.reduce((sum, name) => sum + sizes[name] * (pools[name].bytes[load] ?? 0), 0);
}
