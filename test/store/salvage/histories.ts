/** Simulated clusters with eventful histories, and a model of every entry that a node appended. */
import { termAt } from "../../../src/machines/raft/log-shape";
import { runUntilSettled, simulate } from "../../../src/simulation";
import { tinyStore } from "../../../src/simulation/cluster/cluster";
import { randomFrom } from "../../support/seeded-random";
import { CopiedFiles } from "./copied-files";

export const KEYS = Array.from({ length: 25 }, (_, number) => `key${number}`);
export const idOf = (index, term) => `${index}/${term}`;

/** Builds the tree of all entries from the nodes' appends, without reading any file. */
function recordEntries(sim) {
  const root = { index: 0, term: 0, parent: null };
  const entries = new Map([[idOf(0, 0), root]]);
  const committed = [root];
  sim.cluster.observe({
    onAppended(node, appended) {
      const { log } = node.running.actor.parts.raft.context;
      for (const { index, record, term } of appended) {
        const id = idOf(index, term);
        if (!entries.has(id)) {
          const parent = entries.get(idOf(index - 1, termAt(log, index - 1)));
          const bytes = Buffer.from(record);
          const [value, key] = /<(key\d+):\d+>\.*;/.exec(bytes.toString("latin1")) ?? [];
          entries.set(id, { index, term, parent, bytes, key, value });
        }
      }
    },
    onApplied(_, { index, term }) {
      committed[index] = entries.get(idOf(index, term));
    },
  });
  return { committed, entries };
}

/** Runs a cluster through writes, failovers and membership changes, and then stops it. */
export async function runHistory(seed: number) {
  const { below, pick } = randomFrom(seed);
  const sim = simulate({
    seed,
    nodes: pick([1, 3, 3, 3, 3, 5]),
    snapshotEntries: pick([40, 90, 1000]),
    // Large segments have space for intact records between several bad blocks.
    storeLimits: pick([tinyStore, { ...tinyStore, segmentBytesMax: 64 * 1024 }]),
  });
  const model = recordEntries(sim);
  let writes = 0;
  const write = (on, count) => {
    for (let left = count; left > 0; left--) {
      const key = pick(KEYS);
      sim.set(key, `<${key}:${++writes}>${".".repeat(pick([0, 40, 200, below(900)]))};`, { on });
      if (below(3) > 0) sim.run(below(8));
    }
  };
  const leaveTail = (leader) => {
    sim.isolate(leader);
    write(leader, 1 + below(12));
    sim.run(1500);
    write(sim.cluster.leader() ?? leader, below(20));
  };
  const restart = (node) => {
    sim.losePower(node);
    sim.boot(node);
  };
  const events = [
    leaveTail,
    leaveTail,
    restart,
    () => restart(pick(sim.nodes)),
    () => sim.takeSnapshot(pick(sim.nodes)),
    () => sim.nodes.length < 6 && sim.addMember(sim.join()),
    () => sim.nodes.length > 3 && sim.removeMember(pick(sim.nodes)),
    (leader) => {
      sim.isolate(pick(sim.nodes));
      write(leader, 60);
    },
  ];
  for (let rounds = 2 + below(6); rounds > 0; rounds--) {
    sim.heal();
    sim.run(600);
    write(sim.leader(), 5 + below(40));
    pick(events)(sim.leader());
  }
  write(sim.cluster.leader() ?? sim.node(1), below(10));
  const stop = pick(["close", "losePower", "losePower"]);
  if (stop === "close") await closeAll(sim);
  for (const node of sim.nodes) sim.losePower(node);
  const directories = sim.nodes.map(({ disk, host }) => CopiedFiles.of(disk, `node${host}`));
  return { ...model, directories, stop };
}

function closeAll(sim) {
  const stops = sim.nodes.map(({ running }) => running?.actor.stop());
  return runUntilSettled(sim.cluster, Promise.all(stops));
}

/** The entries from the first to `last`. */
export function chainOf(last) {
  const chain = [];
  for (let entry = last; entry.index > 0; entry = entry.parent) chain.push(entry);
  return chain.reverse();
}
