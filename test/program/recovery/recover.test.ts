/** The last of three nodes becomes the only voter and keeps all usable data. */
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
import { planRecovery } from "../../../src/program/recovery/recover";
import {
  CORRUPTION_MARKER_FILE,
  writeCorruptionMarker,
} from "../../../src/store/directory/corruption-marker";
import { createRollbackMarker, ROLLBACK_FILE } from "../../../src/store/directory/damage-records";
import { HARD_STATE_FILE } from "../../../src/store/directory/hard-state";
import type { OpenedStore } from "../../../src/store/directory/open-store";
import { RESTORE_STEP } from "../../../src/store/directory/restore";
import { Survivor as SurvivorData } from "../../../src/store/directory/survivor";
import type { FileSystem } from "../../../src/store/ports";
import { readSegment } from "../../checker/invariants/stored-log";
import { SEGMENT } from "../../store/log/damaged-log";
import { founders, StoreRig } from "../../store/store-rig";
import { randomFrom } from "../../support/seeded-random";

const DISK = diskId("d");
const RANDOM = "abcdef012345";
const WALL_MS = 1_000_000;

/**
 * A disk without the rig's invariant checks, because recovery writes outside the Raft protocol.
 */
class Survivor {
  readonly rig = new StoreRig();

  constructor() {
    this.rig.isDamaged = true;
  }

  open(): OpenedStore {
    return this.rig.open({ clusterId: null, founders: null, onDurable: () => {} });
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

  read(): SurvivorData {
    return new SurvivorData(this.rig.disk.mount(this.rig.clock));
  }

  plan(moved: string | null = null, wallMs = WALL_MS) {
    return planRecovery(this.read(), moved, { randomHex: RANDOM, wallMs });
  }

  /** Runs the recovery and returns its plan. */
  recover() {
    const recovery = this.plan();
    this.read().begin(recovery);
    return recovery;
  }

  bytesOf(name: string): Uint8Array {
    const file = this.rig.disk.file(name);
    return file.read(0, file.size).slice();
  }

  truncateAfter(index: number): this {
    const { borders } = readSegment(this.bytesOf(SEGMENT));
    this.rig.disk.cut(SEGMENT, borders[2 * index + 1] ?? 0);
    return this;
  }

  damageEntry(index: number): this {
    const { borders } = readSegment(this.bytesOf(SEGMENT));
    this.rig.disk.flipBit(SEGMENT, (borders[2 * index] ?? 0) - 1);
    return this;
  }
}

const inForce = ({ recovered }: OpenedStore) =>
  recovered.snapshot?.configuration.configuration ?? founders;

const alone = { id: nodeId(1), peerAddress: "127.0.0.1:9081", diskId: DISK };
const tombstones: readonly RemovedMember[] = [2, 3].map((id) => ({ id: nodeId(id), diskId: null }));

describe("recovery", () => {
  test("makes a founding member the only voter in a new term and applies its log", () => {
    const survivor = Survivor.withEntries(5);
    survivor.recover();
    const opened = survivor.open();
    expect(opened.recovered.hardState).toEqual({ term: term(5), votedFor: null });
    expect(inForce(opened)).toEqual({ voters: [alone], learners: [], removed: tombstones });
    // No time has passed in the log meanwhile.
    expect(opened.projection).toMatchObject({
      appliedIndex: 6,
      appliedTerm: 5,
      level: 4,
      lastTimeMs: 1,
    });
  });

  test.each([0, 4, 5, 6])("skips revisions and their history each time, at level %d", (level) => {
    const survivor = Survivor.withEntries(0);
    survivor.configure(founders);
    if (level > 0) survivor.raiseLevel(level);
    for (const revision of [RESTORE_STEP, 2 * RESTORE_STEP]) {
      survivor.recover();
      expect(survivor.read().state).toMatchObject({ level, revision, compactedRevision: revision });
    }
  });

  test("of another survivor at a later time leaves space for the revisions of the first", () => {
    const revisionOn = (day: number) =>
      Survivor.withEntries(1).plan(null, Date.UTC(2026, 0, day)).revision;
    expect(revisionOn(2)).toBeGreaterThan(revisionOn(1) + RESTORE_STEP);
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
    expect(survivor.open().projection.lastTimeMs).toBe(2 * WALL_MS);
  });

  test("starts a term after that of the last entry, even if the stored term is older", () => {
    const survivor = Survivor.withEntries(2);
    survivor.configure(founders, 9);
    expect(survivor.recover().term).toBe(term(10));
  });

  test("moves the survivor to the given address", () => {
    const [voter] = Survivor.withEntries(1).plan("kv9.example:1").configuration.voters;
    expect(voter?.peerAddress).toBe("kv9.example:1");
  });

  test("may be repeated", () => {
    const survivor = Survivor.withEntries(3);
    survivor.recover();
    const { configuration, index, summary: summaryLines } = survivor.recover();
    expect(configuration).toEqual({ voters: [alone], learners: [], removed: tombstones });
    expect(index).toBe(logIndex(5));
    expect(summaryLines.join()).toContain("permanently removes no node");
  });

  test.each([
    ["intact data", () => {}, 6],
    ["a damaged log", (survivor: Survivor) => survivor.damageEntry(3), 5],
    ["a truncated log", (survivor: Survivor) => survivor.truncateAfter(1), 4],
    ["a lost vote", ({ rig }: Survivor) => rig.disk.lose(HARD_STATE_FILE), 6],
  ])("of %s is atomic, and can be repeated after a crash at any operation", (_, damage, level) => {
    const prepare = () => {
      const survivor = Survivor.withEntries(1).raiseLevel(5).raiseLevel(6);
      damage(survivor);
      return survivor;
    };
    const whole = prepare();
    const { mayVote } = whole.read();
    const original = !mayVote && whole.rig.disk.has(SEGMENT) ? whole.bytesOf(SEGMENT) : null;
    const count = whole.rig.operationsOf(() => whole.recover());
    const seen = new Set<number>();
    for (let operation = 0; operation <= count; operation++) {
      const survivor = prepare();
      survivor.rig.dieAt(operation);
      survivor.rig.survives(() => survivor.recover());
      survivor.rig.disk.crash(randomFrom(operation).random);
      survivor.rig.disk.onOperation = () => null;
      const found = survivor.read();
      const members = membersOf(found.configuration).length;
      seen.add(members);
      expect(found.state).toMatchObject({ level, revision: members === 1 ? RESTORE_STEP : 0 });
      if (members > 1) expect(found.mayVote).toBe(mayVote);
      if (found.mayVote) survivor.rig.close(survivor.open());
      survivor.recover();
      expect(survivor.open()).toMatchObject({
        projection: { level },
        recovered: { lostUpTo: null },
      });
      if (original) expect(survivor.bytesOf(`original-${SEGMENT}`)).toEqual(original);
    }
    expect(seen).toEqual(new Set([3, 1]));
  });
});

describe("a recovery that crashes at any operation", () => {
  const markCorrupt = (files: FileSystem) =>
    writeCorruptionMarker(files, { upTo: logIndex(2), reason: "its state differs" });

  /** Below level 6 the cluster ID stays, so the old cluster would accept these nodes. */
  function* crashed(mark: (files: FileSystem) => void): Generator<Survivor> {
    const prepare = () => {
      const survivor = Survivor.withEntries(1).raiseLevel(5);
      mark(survivor.rig.disk.mount(survivor.rig.clock));
      return survivor;
    };
    const whole = prepare();
    const count = whole.rig.operationsOf(() => whole.recover());
    for (let operation = 0; operation <= count; operation++) {
      const survivor = prepare();
      survivor.rig.dieAt(operation);
      survivor.rig.survives(() => survivor.recover());
      survivor.rig.disk.crash(randomFrom(operation).random);
      survivor.rig.disk.onOperation = () => null;
      yield survivor;
    }
  }

  test.each([
    [CORRUPTION_MARKER_FILE, markCorrupt],
    [ROLLBACK_FILE, createRollbackMarker],
  ])("keeps %s until the node is the only voter, and can be repeated", (marker, mark) => {
    const seen = new Set<string>();
    for (const survivor of crashed(mark)) {
      const { disk } = survivor.rig;
      const { voters } = survivor.read().configuration;
      seen.add(`${disk.has(marker) ? "marked" : "unmarked"}, ${voters.length}`);
      survivor.recover();
      expect([disk.has(marker), survivor.open().projection.level]).toEqual([false, 5]);
    }
    expect(seen).toEqual(new Set(["marked, 3", "marked, 1", "unmarked, 1"]));
  });

  test("lets a corrupt node start either alone, or without its data and its vote", () => {
    const seen = new Set<string>();
    for (const survivor of crashed(markCorrupt)) {
      const opened = survivor.open();
      const { lostUpTo } = opened.recovered;
      seen.add(`${inForce(opened).voters.length}, has ${opened.store.lastIndex}, lost ${lostUpTo}`);
    }
    expect(seen).toEqual(new Set(["3, has 0, lost 2", "1, has 3, lost null"]));
  });
});

describe("the cluster ID", () => {
  test("changes for old data too", () => {
    for (const survivor of [Survivor.withEntries(1), Survivor.withEntries(1).raiseLevel(5)]) {
      survivor.recover();
      expect<string>(survivor.open().identity.clusterId).not.toBe("c");
    }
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
      const { voters } = inForce(opened);
      seen.add(`${opened.identity.clusterId === "c" ? "old" : "new"} ID, ${voters.length}`);
      survivor.rig.close(opened);
      expect(isSuccessor(survivor.recover().clusterId ?? "", "c")).toBe(true);
    }
    expect(seen).toEqual(new Set(["old ID, 3", "new ID, 3", "new ID, 1"]));
  });
});

describe("the recovery plan", () => {
  test("describes the end of the log, the removed nodes and the risks", () => {
    const { warnings: doubts, summary: summaryLines } = Survivor.withEntries(5).plan();
    expect(doubts).toEqual([]);
    expect(summaryLines).toEqual([
      "node 1 of cluster c: its log ends with entry 5 of term 1, known to be committed up to " +
        "entry 0",
      "recovery appends entry 6 (term 5), which makes node 1 at 127.0.0.1:9081 the only voter " +
        "and permanently removes nodes 2 and 3",
      "the revision jumps from 0 to 1000000000, and the history starts there",
      "warning: writes from entry 1 onward may never have been acknowledged, but will become " +
        "permanent",
      "warning: writes that nodes 2 and 3 acknowledged but this node never received are lost",
      "warning: never start nodes 2 and 3 again with the old data: this cluster rejects them as " +
        "removed, and they could form a second cluster",
      "warning: the same applies to nodes that were added while this node was down",
      expect.stringContaining("empty nodes can form a second cluster"),
      expect.stringContaining("already recovered or restored elsewhere"),
      "the cluster gets a new ID, which running clients report once as wrong_cluster",
    ]);
  });

  test("warns of lost log entries, and clears that state when forced", () => {
    const survivor = Survivor.withEntries(5).truncateAfter(1);
    const { warnings: doubts, index } = survivor.recover();
    expect(doubts).toEqual([
      expect.stringContaining("any writes after entry 1 are lost"),
      "its log ends with entry 1, but it acknowledged entries up to 5, which are missing here: " +
        "another survivor may have them",
      expect.stringContaining("run `balsa salvage`"),
    ]);
    expect(index).toBe(logIndex(6));
    const { recovered } = survivor.open();
    expect(recovered.lostUpTo).toBe(null);
    expect(recovered.snapshot?.configuration.configuration.voters).toEqual([alone]);
  });

  test("names the last usable entry of a damaged log, and changes no file", () => {
    const survivor = Survivor.withEntries(5).damageEntry(3);
    const contents = () => survivor.rig.disk.list().map((name) => survivor.bytesOf(name));
    const before = contents();
    const { summary, warnings } = survivor.plan();
    expect(summary[0]).toContain("ends with entry 2 of term 1");
    expect(warnings.join()).toMatch(/damaged at byte .*after entry 2 are lost.*entries up to 5/);
    expect(warnings.at(-1)).toContain("run `balsa salvage`");
    expect(survivor.read().mayVote).toBe(false);
    expect(contents()).toEqual(before);
  });

  test("names restore if nothing is usable", () => {
    expect(() => Survivor.withEntries(5).damageEntry(1).plan()).toThrow("`balsa restore BACKUP`");
  });

  test("refuses a node that has lost all its entries, or never had any", () => {
    const erased = Survivor.withEntries(5);
    erased.rig.close(erased.open());
    erased.rig.disk.lose(SEGMENT);
    for (const survivor of [erased, Survivor.withEntries(0)]) {
      expect(() => survivor.plan()).toThrow(/`balsa salvage` .*`balsa restore BACKUP`/);
    }
  });

  test("warns if the log shows the node as removed or unknown", () => {
    const removed = Survivor.withEntries(1);
    const others = founders.voters.slice(1);
    removed.configure({
      ...initialConfiguration(others),
      removed: [{ id: nodeId(1), diskId: DISK }],
    });
    const { configuration, warnings: doubts } = removed.plan("h:1");
    expect(doubts).toEqual([
      "its own log says that node 1 was removed: another survivor may be more up to date",
    ]);
    expect(configuration.removed).toEqual(tombstones);

    const otherNode = Survivor.withEntries(1);
    otherNode.configure(initialConfiguration(others));
    expect(() => otherNode.plan()).toThrow("set it with --peer host:port");
    expect(otherNode.plan("h:1").warnings).toEqual([
      "its own log does not list node 1: it has little or none of the cluster's data",
    ]);
  });
});

test("a clock that is over a day behind the log blocks a recovery", () => {
  const survivor = Survivor.withEntries(3);
  const dayMs = 24 * 3_600_000;
  expect(survivor.plan(null, 1 - dayMs).warnings).toEqual([]);
  expect(survivor.plan(null, -dayMs).warnings).toEqual([expect.stringContaining("set the clock")]);
});
