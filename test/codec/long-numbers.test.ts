/** Round trips of 64-bit fields through every codec, with seeded numbers of every bit length. */

import { describe, expect, test } from "bun:test";
import { pack, unpack } from "msgpackr";
import { fromEtcdLease, toEtcdLease } from "../../src/api/etcd/mapping";
import { decode, encode } from "../../src/api/etcd/protocol/binary";
import { fromJson, toJson } from "../../src/api/etcd/protocol/json";
import { MESSAGES } from "../../src/api/etcd/protocol/tables";
import { messageFields } from "../../src/api/grpc/schema";
import { readLease } from "../../src/api/rest/http/requests";
import { MalformedError } from "../../src/codec/byte-reader";
import { MARK } from "../../src/codec/byte-writer";
import { decodeCommand, encodeCommandWithAccount } from "../../src/codec/commands";
import { decodePeerMessage, encodePeerMessage } from "../../src/codec/messages";
import { HISTORY_LEVEL } from "../../src/model/levels";
import { leaseId } from "../../src/model/types";
import { simulate } from "../../src/simulation";
import { KvProjection } from "../../src/store/kv/kv-projection";
import { loadSnapshot } from "../../src/store/snapshots/snapshot-loader";
import { AppliedLog, text } from "../store/kv/applied-log";
import { collectItems, snapshotOf, sourceOf } from "../store/snapshots/snapshot-rig";
import { awaited, executed } from "../support/awaited";
import { seededRandom } from "../support/seeded-random";

const { below } = seededRandom("long numbers");

/** For each bit length: the smallest number, the largest, and two random ones. */
const NUMBERS = Array.from({ length: 64 }, (_, shift) => {
  const smallest = 1n << BigInt(shift);
  const random = () => ((BigInt(below(2 ** 32)) << 32n) | BigInt(below(2 ** 32))) % smallest;
  return [smallest, 2n * smallest - 1n, smallest + random(), smallest + random()];
}).flat();
const LEASES = [...new Set(NUMBERS)].map(leaseId);
const SAFE_NUMBERS = LEASES.filter((number) => typeof number === "number");

const grant = (lease) => ({ op: "grant", idempotencyKey: `${lease}`, lease, ttlMs: 60_000 });
const attach = (lease) => ({
  op: "txn",
  idempotencyKey: null,
  compares: [{ key: "absent", end: null, target: "lease", relation: "less", operand: lease }],
  success: [{ op: "put", key: `k${lease}`, value: text("x"), lease, wantsPrevious: false }],
  failure: [],
});
const renew = (leases) => ({ op: "renew", idempotencyKey: null, leases });
const revoke = (leases) => ({ op: "revoke", idempotencyKey: null, leases, isExpiry: false });
const answerOf = (result, id = 1) => ({
  kind: "answer",
  id,
  response: { type: "proposed", result },
});
const granted = (lease) => answerOf({ kind: "granted", revision: 1, term: 1, index: 1, lease });

describe("peer messages", () => {
  test("keep every lease id", () => {
    for (const message of LEASES.map(granted)) {
      expect(decodePeerMessage(encodePeerMessage(message))).toEqual(message);
    }
  });

  test("keep every revision, term, index and request id", () => {
    for (const number of SAFE_NUMBERS) {
      const decision = { revision: number, term: number, index: number };
      const vote = { type: "PreVote", term: number, lastLogIndex: number, lastLogTerm: number };
      for (const message of [
        answerOf({ kind: "granted", lease: 2n ** 60n, ...decision }, number),
        answerOf({ kind: "preconditionFailed", modRevision: number, ...decision }, number),
        answerOf({ kind: "renewed", ttlsMs: [number], ...decision }, number),
        { kind: "raft", hasFreeSpace: true, message: { ...vote, voterDisk: null } },
      ]) {
        expect(decodePeerMessage(encodePeerMessage(message))).toEqual(message);
      }
    }
  });

  test("accept signed integers from earlier versions unless they are negative", () => {
    const fields = unpack(encodePeerMessage(granted(1)));
    const signed = (lease) => new Uint8Array(pack(fields.with(-1, lease)));
    expect(signed(2n ** 62n).at(-9)).toBe(MARK.signed64);
    for (const lease of LEASES) expect(decodePeerMessage(signed(lease))).toEqual(granted(lease));
    expect(() => decodePeerMessage(signed(-(2n ** 62n)))).toThrow(MalformedError);
  });
});

test("commands keep every lease id", () => {
  const commands = [...LEASES.map(grant), ...LEASES.map(attach), renew(LEASES), revoke(LEASES)];
  for (const command of commands) {
    for (const account of [0, Number.MAX_SAFE_INTEGER]) {
      expect(decodeCommand(encodeCommandWithAccount(account, command))).toEqual(command);
    }
  }
});

test("snapshots keep every lease id: in leases, keys and cached results", () => {
  const before = new KvProjection();
  const log = new AppliedLog(before);
  log.command({ op: "raiseLevel", idempotencyKey: null, level: HISTORY_LEVEL });
  for (const lease of LEASES) {
    log.command(grant(lease));
    log.command(attach(lease));
  }
  const file = sourceOf(snapshotOf(before).bytes);
  const { state } = loadSnapshot({ file, expected: {}, makeProjection: () => new KvProjection() });
  expect(state.leases.all().map(({ id }) => id)).toEqual(LEASES);
  expect(collectItems(state)).toEqual(collectItems(before));
  const retries = new AppliedLog(state);
  retries.lastIndex = log.lastIndex;
  for (const lease of LEASES) {
    expect(state.get(`k${lease}`).lease).toBe(lease);
    expect(retries.command(grant(lease))).toMatchObject({ kind: "granted", lease });
  }
});

test("every 64-bit field of etcd's messages survives protobuf and JSON", () => {
  const signed = (numbers) => numbers.flatMap((number) => [number, -number]);
  const valuesByType = {
    biguint64: NUMBERS,
    bigint64: NUMBERS.map((number) => BigInt.asIntN(64, number)),
    uint64: SAFE_NUMBERS,
    int64: signed(SAFE_NUMBERS),
  };
  let checked = 0;
  for (const message of Object.keys(MESSAGES)) {
    for (const { isRepeated, name, type } of messageFields(MESSAGES, message)) {
      const values = valuesByType[type] ?? [];
      const fields = isRepeated && values.length > 0 ? [values] : values;
      const read = (json) => fromJson(message, json)[name];
      const drafts = fields.map((field) => ({ [name]: field }));
      expect(drafts.map((draft) => decode(message, encode(message, draft))[name])).toEqual(fields);
      expect(drafts.map((draft) => read(JSON.stringify(toJson(message, draft))))).toEqual(fields);
      if (!isRepeated) expect(fields.map((field) => read(`{"${name}":${field}}`))).toEqual(fields);
      checked += fields.length;
    }
  }
  expect(checked).toBeGreaterThan(10_000);
});

test("both APIs map every lease id to the same lease", () => {
  expect(LEASES.map((lease) => fromEtcdLease(toEtcdLease(lease)))).toEqual(LEASES);
  expect(LEASES.map((lease) => readLease(`${lease}`))).toEqual(LEASES);
});

test("a follower grants, attaches, renews and revokes long leases", async () => {
  const sim = simulate({ seed: "long leases", nodes: 3, streams: true });
  sim.run(3000);
  const [follower] = sim.others(sim.leader());
  const propose = (command) => awaited(sim, executed(follower, { kind: command.op, command }));
  for (const lease of [2n ** 53n, 2n ** 63n - 1n, 2n ** 63n, 2n ** 64n - 1n]) {
    expect(await propose(grant(lease))).toMatchObject({ kind: "granted", lease });
    expect(await propose(attach(lease))).toMatchObject({ changes: 1 });
    expect(await propose({ op: "renew", idempotencyKey: null, leases: [lease] })).toEqual([60_000]);
    expect(await propose(revoke([lease]))).toMatchObject({ kind: "revoked", changes: 1 });
  }
});
