/** The slow cases of `snapshot.test.ts`. */

import { describe, expect, test } from "bun:test";
import { BoltReader } from "../../../../src/api/etcd/snapshot/bolt-reader";
import { HASH_BYTES } from "../../../../src/api/etcd/snapshot/database";
import { planSnapshot } from "../../../../src/api/etcd/snapshot/snapshot-writer";
import { StartupError } from "../../../../src/model/errors";
import { LEVEL_MAX } from "../../../../src/model/levels";
import { rehearseRestore } from "../../../../src/store/directory/restore";
import { fileOf, finish, importSnapshot } from "./files";
import { below, createStore, describeStore, ONCE, pick, save, sourceOf } from "./snapshot-setup";

describe("a snapshot of Balsa", () => {
  test("has the keys, history and leases of its first step, whatever is applied later", () => {
    for (let round = 0; round < 20; round++) {
      const { change, log, store } = createStore(round % 10 === 0 ? 0 : LEVEL_MAX);
      change(below(150));
      const expected = describeStore(store);
      const disturb = <Result>(steps: Iterator<unknown, Result>): Result => {
        for (let step = steps.next(); ; step = steps.next()) {
          if (step.done) return step.value;
          change(5);
          if (store.level > 0) log.command({ op: "compact", revision: store.revision, ...ONCE });
        }
      };
      const { byteLength, chunks } = disturb(planSnapshot(disturb(store.openImage(0))));
      const parts: Uint8Array[] = [];
      for (const chunk of chunks) {
        parts.push(chunk);
        change(20);
      }
      const file = Buffer.concat(parts);
      expect(file).toHaveLength(byteLength);
      for (const one of [file, file.subarray(0, -HASH_BYTES)]) {
        expect(describeStore(importSnapshot(one).store)).toEqual(expected);
      }
    }
  });
});

describe("a damaged file", () => {
  const { change, log, store } = createStore();
  change(80);
  const intact = save(store, log.timeMs);
  const bare = intact.subarray(0, -HASH_BYTES);

  /** Any other error is a crash, and fails the test. */
  function isRefused(file: Uint8Array): boolean {
    try {
      finish(rehearseRestore(sourceOf(file)));
      return false;
    } catch (error) {
      if (error instanceof StartupError && error.code === "data_unreadable") return true;
      throw error;
    }
  }

  test("without a hash is refused or restored, and never crashes the reader", () => {
    // Most bytes are padding or values, so the damage goes to the headers and the records.
    const reader = new BoltReader(fileOf(bare));
    const targets = Array.from({ length: bare.length / 4096 }, (_, page) => page * 4096);
    for (const { key, value } of ["key", "lease", "balsa"].flatMap((name) => [
      ...reader.entries(name),
    ])) {
      targets.push(key.byteOffset - bare.byteOffset, value.byteOffset - bare.byteOffset);
    }
    let refused = 0;
    for (let round = 0; round < 600; round++) {
      const file = Buffer.from(bare);
      for (let left = 1 + below(3); left > 0; left--) {
        const at = Math.min(pick(targets) + below(32), file.length - 8);
        file.fill(pick([0, 0xff, below(256)]), at, at + pick([1, 1, 2, 8]));
      }
      if (isRefused(file)) refused++;
    }
    expect(refused).toBeGreaterThan(200);
  });
});
