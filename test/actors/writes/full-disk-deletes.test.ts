/** Which commands a cluster accepts when its disks are full. */
import { expect, test } from "bun:test";
import { BUFFERED_DELETE_BYTES_MAX, DiskMonitor } from "../../../src/actors/health/disk-monitor";
import { defaultLimits } from "../../../src/actors/limits";
import { encodeCommand } from "../../../src/codec/commands";
import { textToKey } from "../../../src/model/key";
import { spanOfPrefix } from "../../../src/model/txn";
import { simulate } from "../../../src/simulation";
import { tinyStore } from "../../../src/simulation/cluster/cluster";
import { deleteCommand, revisionIs, setCommand, text } from "../../store/kv/applied-log";
import { awaited, proposed } from "../../support/awaited";
import { FakeClock } from "../../support/fake-clock";

const one = (key) => ({ key: textToKey(key), end: null });
const remove = (span) => ({ op: "delete", ...span, wantsPrevious: true });
const put = (key, lease = 0) => ({ op: "put", key, value: text("x"), lease, wantsPrevious: false });
const exists = (key) => ({ ...one(key), target: "version", relation: "greater", operand: 0 });
const read = (key) => ({
  op: "range",
  ...one(key),
  options: { limit: 0, revision: 0, keysOnly: false, countOnly: false },
});
const txn = (success, { compares = [], failure = [] } = {}) => ({
  op: "txn",
  idempotencyKey: null,
  compares,
  success,
  failure,
});
const grant = (lease, ttlMs) => ({ op: "grant", idempotencyKey: null, lease, ttlMs });

test.each(["leader", "follower"])(
  "commands that free space succeed on a full disk through the %s",
  async (role) => {
    const storeLimits = { ...tinyStore, reserveBytes: 16 * 1024 };
    const sim = simulate({ seed: role, nodes: 3, storeLimits });
    sim.run(3000);
    const node = role === "leader" ? sim.leader() : sim.others(sim.leader())[0];
    const propose = (command) => awaited(sim, proposed(node, command));
    await propose(grant(1, 600_000));
    await propose(grant(2, 20_000));
    const keys = ["a", "b", "c", "d", "p/1", "p/2"].map((key) => put(key));
    const { revision } = await propose(txn([...keys, put("revoked", 1), put("expired", 2)]));
    for (const { disk } of sim.nodes) disk.capacityBytes = disk.usedBytes;
    let refusal = {};
    for (let count = 0; count < 1000 && refusal.code === undefined; count++) {
      refusal = await propose(setCommand("filler", "x".repeat(100)));
    }
    expect(refusal.code).toBe("out_of_space");

    for (const command of [
      txn([remove(one("a")), put("new")]),
      txn([remove(one("a"))], { failure: [put("new")] }),
      txn([txn([], { failure: [put("new")] })]),
      grant(3, 1000),
    ]) {
      expect(await propose(command)).toMatchObject({ code: "out_of_space" });
    }
    for (const [command, result] of [
      [deleteCommand("a", { condition: revisionIs(revision) }), { deleted: true }],
      [txn([remove(one("b"))], { compares: [exists("b")], failure: [read("b")] }), { changes: 1 }],
      [txn([read("c"), txn([remove(one("c")), txn([remove(one("d"))])])]), { changes: 2 }],
      [txn([remove(spanOfPrefix(textToKey("p/")))]), { changes: 2 }],
      [{ op: "renew", idempotencyKey: null, leases: [1] }, { ttlsMs: [600_000] }],
      [{ op: "revoke", idempotencyKey: null, leases: [1], isExpiry: false }, { changes: 1 }],
      [{ op: "compact", idempotencyKey: null, revision }, { kind: "compacted" }],
    ]) {
      expect(await propose(command)).toMatchObject(result);
    }
    expect(node.running.projection.get("expired")).toBeDefined();
    sim.run(21_000);
    expect(node.running.projection.get("expired")).toBeUndefined();
  },
);

test("a completely full leader buffers a limited number of bytes", () => {
  const log = { isFull: true, hasFreeSpace: false, lastIndex: 2, durableIndex: 1 };
  const raft = { context: { id: 1, commitIndex: 2, fullDisks: new Set([1]) }, step: () => {} };
  const keeper = new DiskMonitor({
    clock: new FakeClock(),
    limits: defaultLimits,
    log,
    logger: () => {},
    raft,
  });
  const operand = new Uint8Array(BUFFERED_DELETE_BYTES_MAX / 32);
  const compares = [{ ...one("a"), target: "value", relation: "equal", operand }];
  const large = txn([remove(one("a"))], { compares });
  const { length } = encodeCommand(large);
  const refusals = Array.from({ length: 32 }, () => {
    const refusal = keeper.refuse(large, length);
    if (refusal === null) keeper.onAccepted(length);
    return refusal?.code;
  });
  expect(refusals.indexOf("out_of_space")).toBe(31);
  log.isFull = false;
  keeper.checkSpace();
  log.isFull = true;
  expect(keeper.refuse(large, length)).toBeNull();
});
