/** The last of three nodes becomes the only voter and keeps its whole log. */
import { describe, expect, test } from "bun:test";
import { encodeCommand } from "../../../src/codec/commands";
import { encodeEntry } from "../../../src/codec/entries";
import { isSuccessor } from "../../../src/model/lineage";
import {
  type Configuration,
  diskId,
  initialConfiguration,
  logIndex,
  membersOf,
  nodeId,
  type RemovedMember,
  term,
} from "../../../src/model/types";
import { applyRecovery, planRecovery } from "../../../src/program/recovery/recover";
import type { OpenedStore } from "../../../src/store/directory/open-store";
import { SEGMENT } from "../../store/log/damaged-log";
import { founders, StoreRig } from "../../store/store-rig";
import { randomFrom } from "../../support/seeded-random";

const DISK = diskId("d");
const RANDOM = "abcdef012345";
const WALL_MS = 1_000_000;

const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

/**
 * A disk without the rig's invariant checks, because recovery appends outside the Raft protocol.
 */
class Survivor {
  readonly rig = new StoreRig();
  #onDurable = () => {};

  constructor() {
    this.rig.isDamaged = true;
  }

  open(): OpenedStore {
    return this.rig.open({ clusterId: null, founders: null, onDurable: () => this.#onDurable() });
  }

  /** Creates a node with entries of term 1 and a vote in term 4. */
  static withEntries(count: number): Survivor {
    const survivor = new Survivor();
    const opened = survivor.rig.open({ onDurable: () => {} });
    for (let entry = 0; entry < count; entry++) {
      const position = { index: logIndex(entry + 1), term: term(1), timeMs: 1 };
      const command = encodeCommand({ op: "raiseLevel", idempotencyKey: null, level: 4 });
      const entries = [encodeEntry({ kind: "command", command }, position)];
      opened.store.append(entries, { generation: 0, commitIndex: logIndex(0) });
    }
    for (const candidate of [1, 2, 3, 2]) survivor.rig.vote(opened, candidate);
    survivor.rig.close(opened);
    return survivor;
  }

  /** Appends a configuration as the log's next entry. */
  configure(configuration: Configuration, inTerm = 4): void {
    const opened = this.open();
    const place = {
      index: logIndex(opened.store.lastIndex + 1),
      term: term(inTerm),
      timeMs: 2 * WALL_MS,
    };
    const entry = encodeEntry({ kind: "configuration", configuration }, place);
    opened.store.append([entry], { generation: 0, commitIndex: logIndex(0) });
    this.rig.close(opened);
  }

  /** Appends an uncommitted entry that raises the command level. */
  raiseLevel(level: number): this {
    const opened = this.open();
    const command = encodeCommand({ op: "raiseLevel", idempotencyKey: null, level });
    const position = { index: logIndex(opened.store.lastIndex + 1), term: term(4), timeMs: 1 };
    const entry = encodeEntry({ kind: "command", command }, position);
    opened.store.append([entry], { generation: 0, commitIndex: logIndex(0) });
    this.rig.close(opened);
    return this;
  }

  /** Runs the recovery, to completion unless the disk hangs, and returns its plan. */
  recover(end = { isDone: true }) {
    const opened = this.open();
    const recovery = planRecovery(opened, null, RANDOM);
    let isDone = false;
    applyRecovery(recovery, opened, {
      directory: this.rig.disk.mount(this.rig.clock),
      wallMs: WALL_MS,
      whenDurable: (then) => {
        this.#onDurable = then;
      },
      done: () => {
        isDone = true;
      },
    });
    this.rig.clock.run();
    expect({ isDone }).toEqual(end);
    return recovery;
  }
}

const alone = { id: nodeId(1), peerAddress: "127.0.0.1:9081", diskId: DISK };
const tombstones: readonly RemovedMember[] = [2, 3].map((id) => ({ id: nodeId(id), diskId: null }));

describe("recovery", () => {
  test("makes a founding member the only voter in a new term and keeps its log", () => {
    const survivor = Survivor.withEntries(5);
    const before = survivor.open();
    const records = survivor.rig.records(before).map(hexOf);
    survivor.rig.close(before);
    survivor.recover();
    const { recovered, store } = survivor.open();
    expect(recovered.hardState).toEqual({ term: term(5), votedFor: null });
    const [last] = store.read(logIndex(6), logIndex(6), 1);
    expect(last).toMatchObject({
      term: 5,
      configuration: { voters: [alone], learners: [], removed: tombstones },
    });
    const log = store.read(logIndex(1), logIndex(5), Number.POSITIVE_INFINITY);
    expect(log.map(({ record }) => hexOf(record))).toEqual(records);
    // No time has passed in the log meanwhile.
    expect(last?.timeMs).toBe(log.at(-1)?.timeMs);
    expect(recovered.entries.at(-1)?.configuration?.voters).toEqual([alone]);
  });

  test("uses the latest configuration in the log, committed or not", () => {
    const survivor = Survivor.withEntries(2);
    const others = [4, 5].map((id) => ({
      id: nodeId(id),
      peerAddress: `h:${id}`,
      diskId: diskId(`d${id}`),
    }));
    const [voters, learners] = [others.slice(0, 1), others.slice(1)];
    survivor.configure({
      voters: [{ ...alone, peerAddress: "moved:1" }, ...voters],
      learners: learners.map((learner) => ({ ...learner, stays: true })),
      removed: tombstones,
    });
    const { configuration } = survivor.recover();
    expect(configuration).toEqual({
      voters: [{ ...alone, peerAddress: "moved:1" }],
      learners: [],
      removed: [...tombstones, ...others.map(({ id, diskId }) => ({ id, diskId }))],
    });
    const opened = survivor.open();
    const [last] = opened.store.read(logIndex(4), logIndex(4), 1);
    expect(last?.timeMs).toBe(2 * WALL_MS);
  });

  test("starts a term after that of the last entry, even if the stored term is older", () => {
    const survivor = Survivor.withEntries(2);
    survivor.configure(founders, 9);
    expect(survivor.recover().term).toBe(term(10));
  });

  test("moves the survivor to the given address", () => {
    const opened = Survivor.withEntries(1).open();
    const [voter] = planRecovery(opened, "kv9.example:1", RANDOM).configuration.voters;
    expect(voter?.peerAddress).toBe("kv9.example:1");
  });

  test("may be repeated", () => {
    const survivor = Survivor.withEntries(3);
    survivor.recover();
    const { configuration, index, summary: summaryLines } = survivor.recover();
    expect(configuration).toEqual({ voters: [alone], learners: [], removed: tombstones });
    expect(index).toBe(logIndex(5));
    expect(summaryLines.join()).toContain("permanently removes no nodes");
  });

  test("a crash at any operation leaves the old or the new membership, and the log", () => {
    const whole = Survivor.withEntries(4);
    const count = whole.rig.operationsOf(() => whole.recover());
    const seen = new Set<number>();
    for (let operation = 0; operation <= count; operation++) {
      const survivor = Survivor.withEntries(4);
      survivor.rig.dieAt(operation);
      survivor.rig.survives(() => survivor.recover());
      survivor.rig.disk.crash(randomFrom(operation).random);
      survivor.rig.disk.onOperation = () => null;
      const opened = survivor.open();
      const { hardState, entries } = opened.recovered;
      const inForce = entries.at(-1)?.configuration ?? founders;
      expect(entries).toHaveLength(inForce === founders ? 4 : 5);
      expect(hardState.term).toBeGreaterThanOrEqual(entries.at(-1)?.term ?? 0);
      seen.add(membersOf(inForce).length);
      survivor.rig.close(opened);
      survivor.recover();
    }
    expect(seen).toEqual(new Set([3, 1]));
  });
});

describe("the cluster ID", () => {
  test("stays below level 6, so that earlier releases can open the data", () => {
    const survivor = Survivor.withEntries(1).raiseLevel(5);
    survivor.recover();
    expect<string>(survivor.open().identity.clusterId).toBe("c");
  });

  test("changes with every recovery, and the founding flags still match it", () => {
    const survivor = Survivor.withEntries(1).raiseLevel(6);
    const [first, second] = [survivor.recover(), survivor.recover()];
    const { clusterId } = survivor.rig.open().identity;
    expect(second.clusterId).toBe(clusterId);
    expect(clusterId).toMatch(/^[0-9a-f]{32}$/);
    const earlier = ["c", first.clusterId ?? clusterId];
    expect(earlier.map((id) => isSuccessor(clusterId, id))).toEqual([true, true]);
    expect(earlier.map((id) => isSuccessor(id, clusterId))).toEqual([false, false]);
  });

  test("is never the old one beside the new membership, wherever the recovery crashes", () => {
    const whole = Survivor.withEntries(1).raiseLevel(6);
    const count = whole.rig.operationsOf(() => whole.recover());
    const seen = new Set<string>();
    for (let operation = 0; operation <= count; operation++) {
      const survivor = Survivor.withEntries(1).raiseLevel(6);
      survivor.rig.dieAt(operation);
      survivor.rig.survives(() => survivor.recover());
      survivor.rig.disk.crash(randomFrom(operation).random);
      survivor.rig.disk.onOperation = () => null;
      const opened = survivor.open();
      const { voters } = opened.recovered.entries.at(-1)?.configuration ?? founders;
      seen.add(`${opened.identity.clusterId === "c" ? "old" : "new"} ID, ${voters.length}`);
      survivor.rig.close(opened);
      expect(isSuccessor(survivor.recover().clusterId ?? "", "c")).toBe(true);
    }
    expect(seen).toEqual(new Set(["old ID, 3", "new ID, 3", "new ID, 1"]));
  });
});

describe("the recovery plan", () => {
  test("describes the end of the log, the removed nodes and the risks", () => {
    const { warnings: doubts, summary: summaryLines } = planRecovery(
      Survivor.withEntries(5).open(),
      null,
      RANDOM,
    );
    expect(doubts).toEqual([]);
    expect(summaryLines).toEqual([
      "node 1 of cluster c: its log ends with entry 5 of term 1, known to be committed up to " +
        "entry 0",
      "recovery appends entry 6 (term 5), which makes node 1 at 127.0.0.1:9081 the only voter " +
        "and permanently removes nodes 2 and 3",
      "warning: writes from entry 1 onward may never have been acknowledged, but will become " +
        "permanent",
      "warning: writes that nodes 2 and 3 acknowledged but this node never received are lost",
      "warning: never start nodes 2 and 3 again with the old data: this cluster rejects them as " +
        "removed, and they could form a second cluster",
      "warning: the same applies to nodes that were added while this node was down",
      "warning: below command level 6, the cluster keeps its ID, so clients cannot distinguish " +
        "it from a second cluster of the lost nodes",
    ]);
  });

  test("warns of lost log entries, and clears that state when forced", () => {
    const survivor = Survivor.withEntries(5);
    survivor.rig.disk.lose(SEGMENT);
    const { warnings: doubts, index } = survivor.recover();
    expect(doubts).toEqual([
      "its log ends with entry 0, but it acknowledged entries up to 5, which are missing here: " +
        "another survivor may have them",
    ]);
    expect(index).toBe(logIndex(1));
    const { recovered } = survivor.open();
    expect(recovered.lostUpTo).toBe(null);
    expect(recovered.entries.at(-1)?.configuration?.voters).toEqual([alone]);
  });

  test("keeps the record of lost entries until the new membership is durable", () => {
    const survivor = Survivor.withEntries(5);
    const { disk } = survivor.rig;
    disk.lose(SEGMENT);
    let synced = "";
    disk.onOperation = ({ name }) => {
      synced = name;
      return null;
    };
    disk.syncDelayMs = () => (synced === SEGMENT ? null : 0);
    survivor.recover({ isDone: false });
    disk.crash(() => 0);
    const { entries, lostUpTo } = survivor.open().recovered;
    expect([entries.length, lostUpTo]).toEqual([0, logIndex(5)]);
  });

  test("warns if the log shows the node as removed or unknown", () => {
    const removed = Survivor.withEntries(1);
    const others = founders.voters.slice(1);
    removed.configure({
      ...initialConfiguration(others),
      removed: [{ id: nodeId(1), diskId: DISK }],
    });
    const { configuration, warnings: doubts } = planRecovery(removed.open(), "h:1", RANDOM);
    expect(doubts).toEqual([
      "its own log says that node 1 was removed: another survivor may be more up to date",
    ]);
    expect(configuration.removed).toEqual(tombstones);

    const otherNode = Survivor.withEntries(1);
    otherNode.configure(initialConfiguration(others));
    const opened = otherNode.open();
    expect(() => planRecovery(opened, null, RANDOM)).toThrow("set it with --peer host:port");
    expect(planRecovery(opened, "h:1", RANDOM).warnings).toEqual([
      "its own log does not list node 1: it has little or none of the cluster's data",
    ]);
  });
});
