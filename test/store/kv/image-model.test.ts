/** Compares exported and imported images with a list of all versions. */
import { describe, expect, test } from "bun:test";
import { runToEnd } from "../../../src/base/sliced";
import { NO_ACCESS } from "../../../src/model/access";
import { IMPORT_LEVEL, LEVEL_MAX } from "../../../src/model/levels";
import { LEASE_TTL_MS_MAX } from "../../../src/model/limits";
import { setTxn } from "../../../src/model/single-key";
import type { ImageVersion, StoreImage } from "../../../src/model/store-image";
import { NO_LEASE } from "../../../src/model/types";
import { importImage } from "../../../src/store/kv/image-import";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { seededRandom } from "../../support/seeded-random";
import { AppliedLog, text } from "./applied-log";

const KEYS = ["a", "b", "c", "d"];
const bytesOf = (value: string) => new TextEncoder().encode(value);
const versionsOf = (image: StoreImage) =>
  Array.from(image.versions(), (found) => ({
    ...found,
    value: found.value && Uint8Array.from(found.value),
  }));

function put(key: string, at: number, fields: Partial<ImageVersion> = {}): ImageVersion {
  const value = bytesOf(`v${at}`);
  return {
    key,
    value,
    createRevision: at,
    modRevision: at,
    version: 1,
    lease: NO_LEASE,
    ...fields,
  };
}
const deletion = (key: string, at: number) => put(key, at, { value: null, version: 0 });

function imageOf(versions: readonly ImageVersion[], fields: Partial<StoreImage> = {}): StoreImage {
  const { access } = NO_ACCESS;
  const empty = { compactedRevision: 0, leases: [], access, timeMs: null };
  return { ...empty, versions: () => versions, ...fields };
}

function imported(image: StoreImage, historyBytesMax?: number) {
  const warnings: string[] = [];
  const steps = importImage(image, (warning) => warnings.push(warning), historyBytesMax);
  let pauses = 0;
  let step = steps.next();
  for (; !step.done; step = steps.next()) pauses++;
  const kv = new KvProjection();
  kv.restore(step.value);
  return { kv, pauses, warnings };
}

function newStore(level: number) {
  const kv = new KvProjection();
  const log = new AppliedLog(kv);
  const run = (op: string, fields: object) => log.command({ op, idempotencyKey: null, ...fields });
  if (level > 0) run("raiseLevel", { level });
  return { kv, log, run };
}

test.each([0, LEVEL_MAX])("an image at level %d has the state of its first step", (level) => {
  const { below, pick } = seededRandom("image");
  for (let round = 0; round < 25; round++) {
    const { kv, log, run } = newStore(level);
    const leases = level > 0 ? [9, 3] : [];
    for (const lease of leases) run("grant", { lease, ttlMs: 60_000 });
    const history: ImageVersion[] = [];
    const liveAt = (key: string, at: number) => {
      const found = history.findLast((other) => other.key === key && other.modRevision <= at);
      return found?.value ? found : undefined;
    };
    const change = () => {
      const [key, at] = [pick(KEYS), history.length + 1];
      const before = liveAt(key, at);
      if (before && below(3) === 0) {
        log.delete(key);
        history.push(deletion(key, at));
      } else {
        const lease = pick([NO_LEASE, ...leases]);
        run("txn", setTxn(key, text(`v${at}`), undefined, lease));
        const { createRevision = at, version = 0 } = before ?? {};
        history.push(put(key, at, { createRevision, version: version + 1, lease }));
      }
    };
    for (let count = below(25); count > 0; count--) change();
    const revision = history.length;
    const compactedRevision = level > 0 ? below(revision + 1) : revision;
    if (level > 0 && compactedRevision > 0) run("compact", { revision: compactedRevision });
    const base = level > 0 ? compactedRevision - 1 : revision;
    const expected = history.filter(
      (found) => found.modRevision > base || found === liveAt(found.key, base),
    );

    const steps = kv.openImage(0);
    let step = steps.next();
    for (; !step.done; step = steps.next()) {
      change();
      if (level > 0) run("compact", { revision: kv.revision });
    }
    const image = step.value;
    expect(image).toMatchObject({ revision, compactedRevision });
    expect(image.leases.map(({ id }) => id)).toEqual(leases.toSorted());
    expect(versionsOf(image)).toEqual(expected);

    const { kv: copy, warnings } = imported(image);
    image.release();
    expect(warnings).toEqual([]);
    expect(copy).toMatchObject({ revision, compactedRevision, level: IMPORT_LEVEL });
    expect(copy.changes.oldestRevision).toBe(compactedRevision + 1);
    expect(copy.hasHistoryToFree).toBe(false);
    for (let at = Math.max(1, compactedRevision); at <= revision; at++) {
      for (const key of KEYS) {
        const live = liveAt(key, at);
        expect(copy.get(key, at)?.value).toEqual(live && text(`v${live.modRevision}`));
      }
    }
  }
});

test.each([
  [-500, [1000, 2000, 2000, 3000]],
  [0, [1000, 2000, 2000, 3000]],
  [1, [1000, 1000, 2000, 2000]],
  [9000, [1000, 1000, 1000, 1000]],
])("%d ms after the last entry, current versions with a TTL get leases of %j", (afterMs, ttls) => {
  const { kv, log, run } = newStore(LEVEL_MAX);
  const set = (key: string, ttlMs?: number) =>
    run("txn", setTxn(key, text(""), undefined, NO_LEASE, ttlMs));
  set("replaced", 50_000);
  set("replaced");
  for (const ttlMs of [1000, 1001, 2000, 2001]) set(`key ${ttlMs}`, ttlMs);
  const { timeMs } = log;
  const image = runToEnd(kv.openImage(timeMs + afterMs));
  set("key 2001");
  const ttlOf = ({ lease }: ImageVersion) =>
    lease === NO_LEASE ? null : image.leases.find(({ id }) => id === lease)?.ttlMs;
  expect(versionsOf(image).map(ttlOf)).toEqual([null, null, ...ttls]);
  expect(image.leases.map(({ ttlMs }) => ttlMs)).toEqual([...new Set(ttls)]);
  expect(image.timeMs).toBe(timeMs);
});

describe("an import", () => {
  test("keeps the last change of a key in each revision, and skips needless deletions", () => {
    const last = put("a", 1, { value: bytesOf("last") });
    const changes = [put("a", 1), put("b", 1), last, put("c", 2), deletion("c", 2), put("b", 2)];
    const { kv } = imported(imageOf([...changes, deletion("b", 3), deletion("b", 4)]));
    const kept = [last, put("b", 1), put("b", 2), deletion("b", 3)];
    expect(versionsOf(runToEnd(kv.openImage(0)))).toEqual(kept);
    expect(kv.revision).toBe(4);
  });

  test("stores a value as text only if it is UTF-8", () => {
    const values = [bytesOf(""), bytesOf("ä"), Uint8Array.of(0xc3)];
    const { kv } = imported(imageOf(values.map((value, at) => put(KEYS[at], 1, { value }))));
    expect(KEYS.map((key) => kv.get(key)?.value.kind)).toEqual([
      "text",
      "text",
      "bytes",
      undefined,
    ]);
  });

  test.each([null, 5000])("starts leases at time %p, and adds those that keys lack", (timeMs) => {
    const versions = [0xa1, 0xa2, 0xa3].map((lease, at) => put(KEYS[at], 1, { lease }));
    const leases = [{ id: 0xa1, ttlMs: 7000 }];
    const { kv, warnings } = imported(imageOf([...versions, put("c", 2)], { leases, timeMs }));
    const startMs = timeMs ?? 0;
    expect(kv.lastTimeMs).toBe(startMs);
    expect(kv.leases.get(0xa1)).toMatchObject({ ttlMs: 7000, deadlineMs: startMs + 7000 });
    expect(kv.leases.get(0xa2)).toMatchObject({ ttlMs: LEASE_TTL_MS_MAX });
    expect(kv.leases.get(0xa3)).toBeUndefined();
    expect(warnings).toEqual([expect.stringContaining("lease a2 is missing")]);
  });

  test("sets the access table only if the image has one", () => {
    const rights = { read: [], write: [], cluster: "administer" };
    const authMethod = { kind: "token", hash: "hash", expiresMs: null };
    const accounts = [{ id: 1, name: "admin", authMethod, ...rights }];
    const roles = [{ name: "role", permissions: [], cluster: "none" }];
    expect(imported(imageOf([])).kv.access).toBe(NO_ACCESS);
    for (const fields of [{ isEnabled: true }, { accounts, lastId: 1 }, { roles }]) {
      const access = { ...NO_ACCESS.access, ...fields };
      const { kv } = imported(imageOf([], { access }));
      expect(runToEnd(kv.openImage(0)).access).toEqual(access);
    }
  });

  test("drops the oldest history and warns only if it exceeds the limit", () => {
    const image = imageOf([1, 2, 3, 4, 5, 6].map((at) => put("a", at)));
    const { historyBytes } = imported(image).kv;
    const versionBytes = historyBytes / 5;
    for (const kept of [5, 4, 3, 2]) {
      for (const limit of [kept * versionBytes, (kept + 1) * versionBytes - 1]) {
        const { kv, warnings } = imported(image, limit);
        expect(kv.historyBytes).toBe(kept * versionBytes);
        expect(warnings).toHaveLength(kept < 5 ? 1 : 0);
        expect(kv.get("a")?.value).toEqual(text("v6"));
      }
    }
  });

  test("pauses after 4096 versions", () => {
    const versions = Array.from({ length: 4096 }, (_, at) => put(`${at}`, 1));
    expect(imported(imageOf(versions.slice(1))).pauses).toBe(0);
    expect(imported(imageOf(versions)).pauses).toBe(1);
  });
});
