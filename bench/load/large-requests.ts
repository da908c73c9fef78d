/** Requests whose work grows with the data, sent through etcd's gRPC API. */
import { randomBytes } from "node:crypto";
import type { Etcd3 } from "etcd3";
import { deferred } from "../../src/base/deferred";
import { presentKey } from "../peers/key-sequences";
import { VALUE_BYTES } from "./load";

export interface LargeRequest {
  readonly name: string;
  /** A short request is repeated, so that its CPU time can be measured. */
  readonly repeats?: number;
  /** Creates the data that the request consumes, and returns the request. */
  prepare(client: Etcd3, keys: number): Promise<() => Promise<void>>;
}

const PUTS_PER_TXN = 100;
const CONCURRENT_TXNS = 8;
const PAGE_KEYS = 500;
const WATCHERS = 10;
/** Holds the keys that a request deletes, apart from those that the reading client needs. */
const SCRATCH = "scratch/";
const LEASE_TTL_S = 3_600;

const scratchKey = (at: number): string => `${SCRATCH}${String(at).padStart(10, "0")}`;
const scratchSpan = { key: Buffer.from(SCRATCH), range_end: Buffer.from(`${SCRATCH}~`) };
const presentSpan = (from: number, to: number) => ({
  key: Buffer.from(presentKey(from)),
  range_end: Buffer.from(presentKey(to)),
});

/** Sets `count` keys to random values, in transactions. */
export async function putKeys(
  client: Etcd3,
  count: number,
  keyAt: (at: number) => string,
  lease = "0",
): Promise<void> {
  let next = 0;
  const sendTransactions = async (): Promise<void> => {
    while (next < count) {
      const success = Array.from({ length: Math.min(PUTS_PER_TXN, count - next) }, () => ({
        request_put: { key: Buffer.from(keyAt(next++)), value: randomBytes(VALUE_BYTES), lease },
      }));
      await client.kv.txn({ success });
    }
  };
  await Promise.all(Array.from({ length: CONCURRENT_TXNS }, sendTransactions));
}

function expectCount(actual: number | string, expected: number): void {
  if (Number(actual) !== expected) throw new Error(`expected ${expected} keys, got ${actual}`);
}

const withoutPreparation =
  (send: (client: Etcd3, keys: number) => Promise<void>): LargeRequest["prepare"] =>
  async (client, keys) =>
  () =>
    send(client, keys);

/** Opens a watch on the scratch keys. `done` resolves when it has received `count` deletions. */
async function watchDeletions(client: Etcd3, count: number): Promise<{ done: Promise<void> }> {
  const stream = await client.watchClient.watch();
  const [created, done] = [deferred<void>(), deferred<void>()];
  let received = 0;
  stream.on("error", done.reject);
  stream.on("data", ({ events, watch_id }) => {
    created.resolve();
    received += events.length;
    if (events.length === 0 || received < count) return;
    done.resolve();
    // Cancelling the whole call would open the circuit breaker of `etcd3`.
    stream.write({ cancel_request: { watch_id } });
  });
  stream.write({ create_request: scratchSpan });
  await Promise.race([created.promise, done.promise]);
  return { done: done.promise };
}

/** Each request covers a tenth of the keys, unless its name says otherwise. */
export const LARGE_REQUESTS: readonly LargeRequest[] = [
  {
    name: "count",
    repeats: 100,
    prepare: withoutPreparation(async (client, keys) => {
      const { count } = await client.kv.range({ ...presentSpan(0, keys / 10), count_only: true });
      expectCount(count, keys / 10);
    }),
  },
  {
    name: "page of 500, with count",
    repeats: 100,
    prepare: withoutPreparation(async (client, keys) => {
      const { kvs } = await client.kv.range({ ...presentSpan(0, keys / 10), limit: PAGE_KEYS });
      expectCount(kvs.length, PAGE_KEYS);
    }),
  },
  {
    name: "read",
    prepare: withoutPreparation(async (client, keys) => {
      expectCount((await client.kv.range(presentSpan(0, keys / 10))).kvs.length, keys / 10);
    }),
  },
  {
    name: "newest 500 of all keys",
    prepare: withoutPreparation(async (client, keys) => {
      const order = { sort_target: "Mod", sort_order: "Descend" } as const;
      const { kvs } = await client.kv.range({
        ...presentSpan(0, keys),
        ...order,
        limit: PAGE_KEYS,
      });
      expectCount(kvs.length, PAGE_KEYS);
    }),
  },
  {
    name: "transaction that compares all keys",
    prepare: withoutPreparation(async (client, keys) => {
      const exists = { target: "Version", result: "Greater", version: 0 } as const;
      const success = [{ request_put: { key: Buffer.from("compared"), value: Buffer.from("") } }];
      const compare = [{ ...presentSpan(0, keys), ...exists }];
      const { succeeded } = await client.kv.txn({ compare, success });
      if (!succeeded) throw new Error("the comparison failed");
    }),
  },
  {
    name: `delete, with ${WATCHERS} watchers`,
    async prepare(client, keys) {
      await putKeys(client, keys / 10, scratchKey);
      const opening = Array.from({ length: WATCHERS }, () => watchDeletions(client, keys / 10));
      const watches = await Promise.all(opening);
      return async () => {
        expectCount((await client.kv.deleteRange(scratchSpan)).deleted, keys / 10);
        await Promise.all(watches.map(({ done }) => done));
      };
    },
  },
  {
    name: "revoke a lease",
    async prepare(client, keys) {
      const { ID } = await client.leaseClient.leaseGrant({ TTL: LEASE_TTL_S });
      await putKeys(client, keys / 10, scratchKey, ID);
      return async () => void (await client.leaseClient.leaseRevoke({ ID }));
    },
  },
  {
    name: "compact",
    prepare: withoutPreparation(async (client) => {
      const { header } = await client.put("compacted").value("");
      await client.kv.compact({ revision: header.revision, physical: true });
    }),
  },
];

/** Deletes all keys but the first, which the reading client needs. */
export const DELETE_ALL: LargeRequest = {
  name: "delete all keys",
  prepare: withoutPreparation(async (client, keys) => {
    // After a timeout, `etcd3` repeats the request, which then reports no deleted keys.
    await client.kv.deleteRange(presentSpan(1, keys));
    expectCount((await client.kv.range({ ...presentSpan(0, keys), count_only: true })).count, 1);
  }),
};
