/** A generated lease ID never repeats, so a former holder cannot renew the lease of another. */
import { expect, test } from "bun:test";
import { encodeCommand } from "../../../src/codec/commands";
import { encodeEntry } from "../../../src/codec/entries";
import { HASHED_LEASE_ID_LEVEL, UNIQUE_LEASE_ID_LEVEL } from "../../../src/model/levels";
import { KvProjection } from "../../../src/store/kv/kv-projection";

const START_MS = 1_800_000_000_000;

function cluster({ level = HASHED_LEASE_ID_LEVEL, term = 1, timeMs = START_MS, key = null } = {}) {
  const kv = new KvProjection();
  const apply = (command) => {
    const draft = { kind: "command", command: encodeCommand({ idempotencyKey: null, ...command }) };
    return kv.apply(encodeEntry(draft, { index: kv.appliedIndex + 1, term, timeMs }));
  };
  apply({ op: "raiseLevel", level });
  const grant = (lease = 0) => {
    const idempotencyKey = key && `${key} ${kv.appliedIndex}`;
    return apply({ op: "grant", idempotencyKey, lease, ttlMs: 5000 }).lease;
  };
  return { apply, grant };
}

function grantMany(options) {
  const { grant } = cluster(options);
  return Array.from({ length: 200 }, () => grant());
}

test("clusters with the same log indexes and revisions share no ID", () => {
  const histories = [{}, { timeMs: START_MS + 1 }, { term: 2 }, { key: "a" }, { key: "b" }];
  const ids = histories.flatMap(grantMany);
  expect(new Set(ids).size).toBe(ids.length);
  expect(ids.every((id) => Number.isSafeInteger(id) && id >= 2 ** 52)).toBe(true);
});

test("every node and every release with this level derives the same IDs", () => {
  expect(grantMany().slice(0, 2)).toEqual([5350998612520601, 6656924870341699]);
});

test("the ID of a revoked lease does not return next to IDs that clients chose", () => {
  const { apply, grant } = cluster();
  for (let id = 200; id > 100; id--) grant(id);
  const revoked = grant();
  apply({ op: "revoke", leases: [revoked], isExpiry: false });
  expect(Array.from({ length: 200 }, () => grant())).not.toContain(revoked);
});

test.each([UNIQUE_LEASE_ID_LEVEL, HASHED_LEASE_ID_LEVEL])(
  "an ID that a client has taken is skipped at level %d",
  (level) => {
    const [, second] = grantMany({ level });
    const { grant } = cluster({ level });
    expect(grant(second)).toBe(second);
    const generated = grant();
    expect(generated).toBeGreaterThan(0);
    expect(generated).not.toBe(second);
  },
);

test("below its level, an ID is the log index plus the revision", () => {
  expect(grantMany({ level: UNIQUE_LEASE_ID_LEVEL }).slice(0, 2)).toEqual([2, 3]);
});
