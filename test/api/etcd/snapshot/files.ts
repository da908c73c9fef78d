/** Builds bbolt files and snapshots in memory, and restores them. */

import { type BoltBuckets, planBoltFile } from "../../../../src/api/etcd/snapshot/bolt-writer";
import { EtcdSnapshot } from "../../../../src/api/etcd/snapshot/snapshot-reader";
import { planSnapshot } from "../../../../src/api/etcd/snapshot/snapshot-writer";
import { runToEnd } from "../../../../src/base/sliced";
import type { StoreImage } from "../../../../src/model/store-image";
import { importImage } from "../../../../src/store/kv/image-import";
import { KvProjection } from "../../../../src/store/kv/kv-projection";

export const fileOf = (bytes: Uint8Array) => ({
  path: "test.db",
  size: () => bytes.length,
  read: (position: number, length: number) => bytes.subarray(position, position + length),
});

export const writeBolt = (buckets: BoltBuckets): Buffer =>
  Buffer.concat([...runToEnd(planBoltFile(buckets)).pages]);

export const writeSnapshot = (image: StoreImage): Buffer =>
  Buffer.concat([...runToEnd(planSnapshot(image)).chunks]);

export function finish<Result>(steps: Generator<unknown, Result>): Result {
  for (let step = steps.next(); ; step = steps.next()) if (step.done) return step.value;
}

export function importSnapshot(bytes: Uint8Array, historyBytesMax?: number) {
  const warnings: string[] = [];
  const file = new EtcdSnapshot(fileOf(bytes), (warning) => warnings.push(warning));
  const image = finish(file.open());
  const store = new KvProjection();
  store.restore(finish(importImage(image, file.warn, historyBytesMax)));
  return { image, store, warnings };
}
