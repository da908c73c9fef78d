/** Random histories in which the logs of all nodes are damaged, with and without a loss of data. */
import { ByteReader } from "../../src/codec/byte-reader";
import { decodeEntryAt } from "../../src/codec/entries";
import { FatalError, StartupError } from "../../src/model/errors";
import type { SimulatedNode } from "../../src/simulation/node/node";
import { Seeded } from "../../src/simulation/runtime/seeded";
import { readBatchHeader } from "../../src/store/log/segment-format";
import { PROGRESS, RECOVERY_KEEPS_DATA, REVISIONS_RISE } from "./check-names";
import { isSegment, readSegment } from "./invariants/stored-log";
import type { Script, Stage } from "./mutants/script";
import { Fork, recoverNode } from "./recovery";

const SETTLE_MS = 10_000;

/** A header or an entry. The `index` of a header is that of the first entry after it. */
interface StoredRecord {
  readonly name: string;
  readonly start: number;
  readonly end: number;
  readonly index: number;
}

/** Lists the records of an intact log. */
export function listRecords({ disk }: SimulatedNode): readonly StoredRecord[] {
  return disk
    .list()
    .filter(isSegment)
    .flatMap((name) => {
      const reader = new ByteReader("log", disk.file(name).read(0, disk.file(name).size));
      const { borders } = readSegment(reader.bytes);
      const records = borders.slice(0, -1).map((start) => {
        const index =
          readBatchHeader(reader, start)?.firstIndex ?? decodeEntryAt(reader, start).index;
        return { name, start, end: reader.recordEnd(start), index };
      });
      const [first] = records;
      return first ? [{ ...first, start: 0, end: first.start }, ...records] : [];
    });
}

const flipIn = (node: SimulatedNode, { end, name, start }: StoredRecord, random: Seeded) =>
  node.disk.flipBit(name, random.whole(start, end - 1), random.whole(0, 7));

/**
 * Bits flip on two nodes in records that their snapshots cover, and that the third node still
 * needs. No loss is recorded, so no node may stop or lose an entry.
 */
export const coveredDamage: Script = {
  seedsMax: 1,
  setup: { segmentBytesMax: 2048 },
  play({ demand, kit, run, write }) {
    const random = new Seeded(run.scenario.seed).fork("covered damage");
    const writeSome = (countMin: number) => {
      for (let count = random.whole(countMin, 12); count > 0; count--) {
        write(kit.leader(), `at ${kit.nowMs}`);
        kit.run(random.pick([0.01, 5]));
      }
      kit.run(200);
    };
    writeSome(1);
    const lagging = random.pick(kit.others(kit.leader()));
    const victims = kit.others(lagging);
    kit.kill(lagging);
    let covered: readonly number[] = [];
    for (let snapshots = random.whole(1, 2); snapshots > 0; snapshots--) {
      writeSome(4);
      covered = victims.map((node) => kit.takeSnapshot(node).wait().lastIndex);
    }
    writeSome(0);
    for (const node of victims) kit.kill(node);
    for (const [at, node] of victims.entries()) {
      const records = listRecords(node).filter(({ index }) => index <= (covered[at] ?? 0));
      const hit = new Set([1, 2, 3].map(() => random.pick(records)));
      for (const record of hit) flipIn(node, record, random);
    }
    for (let starts = 0; starts < 2; starts++) {
      for (const node of kit.nodes) kit.losePower(node);
      for (const node of kit.nodes) kit.boot(node);
      writeSome(1);
      demand(PROGRESS, () => kit.isAgreed, SETTLE_MS);
    }
    run.checkOutcome();
  },
};

/** Flips a bit in an entry that the leader's snapshot covers and a stopped follower needs. */
export function damageLeadersLog({ kit, run }: Stage) {
  const random = new Seeded(run.scenario.seed).fork("leader's log");
  const leader = kit.leader();
  kit.run(1000);
  const lagging = random.pick(kit.others(leader));
  kit.kill(lagging);
  const writeSome = (prefix: string) =>
    [1, 2, 3, 4, 5, 6].map(
      (at) => kit.set("key", `${prefix} ${at}`.padEnd(100), { on: leader }).wait().index,
    );
  const index = random.pick(writeSome("covered"));
  const snapshot = kit.takeSnapshot(leader).wait();
  // On a cramped node, these evict the covered entries from the cache.
  writeSome("later");
  const record = listRecords(leader).findLast((one) => one.index === index);
  if (record === undefined) throw new Error("the log has the entry");
  run.rot(leader, record.name, { offset: random.whole(record.start, record.end - 1), bit: 0 });
  return { lagging, leader, snapshot };
}

/** The leader finds that damage when the follower returns. It must keep running. */
export const damageWhileRunning: Script = {
  seedsMax: 1,
  setup: { isCramped: true, segmentBytesMax: 2048 },
  play(stage) {
    const { demand, kit, run } = stage;
    const { lagging, leader } = damageLeadersLog(stage);
    kit.boot(lagging);
    demand(PROGRESS, () => kit.isAgreed, 2000);
    kit.losePower(leader);
    kit.boot(leader);
    kit.set("key", "restarted", { on: kit.leader() }).wait();
    demand(PROGRESS, () => kit.isAgreed, SETTLE_MS);
    run.checkOutcome();
  },
};

/**
 * A survivor that lags is recovered, twice over, and gains a voter each time. If `isDamaged`, a bit
 * has flipped in its log. It must keep the writes before that bit, and repeat no revision.
 */
export function playLostMajority(seed: string, isDamaged: boolean): void {
  const fork = new Fork(seed, false);
  const { sim } = fork;
  const { cluster } = sim;
  const random = cluster.random.fork("lost majority");
  const [survivor = sim.node(1)] = fork.recovered;
  let side = [...sim.nodes];
  let highest = 0;
  const write = (key: string, nodes: readonly SimulatedNode[]) => {
    const { index, revision } = sim.set(key, key, { on: fork.leaderOf(nodes) }).wait();
    if (revision <= highest) cluster.violate(REVISIONS_RISE, `${revision} follows ${highest}`);
    highest = revision;
    sim.run(200);
    return { key, index };
  };
  for (const round of [1, 2]) {
    const written = Array.from({ length: random.whole(3, 12) }, (_, at) =>
      write(`${round}.${at}`, side),
    );
    sim.kill(survivor);
    if (round === 1) write("missed", fork.old);
    for (const node of side) sim.kill(node);
    const record = isDamaged ? random.pick(listRecords(survivor).slice(-4)) : null;
    if (record !== null) flipIn(survivor, record, random);
    try {
      recoverNode(sim, survivor);
    } catch (error) {
      if (!(error instanceof FatalError || error instanceof StartupError)) throw error;
      cluster.violate(RECOVERY_KEEPS_DATA, `the recovery fails: ${error.message}`);
    }
    sim.boot(survivor);
    side = [survivor];
    write(`recovered ${round}`, side);
    const joined = fork.grow(side);
    fork.write(side, `grown ${round}`);
    const kept = written.filter(({ index }) => record === null || index < record.index);
    const lost = kept.find(({ key }) => sim.textAt(joined, key) !== key);
    if (lost) cluster.violate(RECOVERY_KEEPS_DATA, `entry ${lost.index} is lost`);
    const { revision } = sim.set("joined", "", { on: joined }).wait();
    fork.demand(REVISIONS_RISE, () => joined.running?.projection.revision === revision);
  }
}
