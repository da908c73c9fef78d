/** One node under sustained writes to the same keys, until its history is full and beyond. */
import { type Contender, type RunningContender, startContender } from "../contenders";
import type { Lab } from "../lab";
import type { ClosedLoop } from "../load/callers";
import { VALUE_BYTES } from "../load/values";
import { rotated } from "../rounds";
import { measureRestarts, recordMemory, settle } from "./single-node";

interface HistoryLoad {
  /** One round. */
  readonly sets: ClosedLoop & { readonly count: number };
  /** The name of the rounds before the history is full, or null if the first round fills it. */
  readonly filling: string | null;
  readonly full: string;
}

/** Each round includes a snapshot. About 880,000 sets fill Balsa's default history. */
const SMALL_VALUES: HistoryLoad = {
  sets: { call: "set", keys: 10_000, valueBytes: VALUE_BYTES, callers: 64, count: 200_000 },
  filling: "filling the history",
  full: "a full history",
};

/** One round fills Balsa's default history, and four stay within etcd's default quota of 2 GiB. */
const DOCUMENTS: HistoryLoad = {
  sets: {
    call: "set",
    keys: 5_000,
    valueBytes: 4 * 1024,
    isCompressible: true,
    callers: 64,
    count: 70_000,
  },
  filling: null,
  full: "4 KiB, a full history",
};

const QUICK_ROUND_SETS = 2_000;

/** Makes one unmeasured round of sets on each system, and then the measured ones. */
async function measureSets(
  lab: Lab,
  systems: readonly RunningContender[],
  load: string,
  sets: HistoryLoad["sets"],
): Promise<void> {
  const count = lab.isQuick ? QUICK_ROUND_SETS : sets.count;
  const run = ({ program }: RunningContender) => program.run({ ...sets, count });
  for (const system of systems) await lab.measure(load, system, () => run(system));
  for (let round = 0; round < lab.rounds; round++) {
    for (const system of rotated(systems, round)) {
      lab.record(load, system.name, round, await lab.measure(load, system, () => run(system)));
    }
  }
}

async function measureHistory(
  lab: Lab,
  contenders: readonly Contender[],
  { filling, full, sets }: HistoryLoad,
): Promise<void> {
  // The sets take minutes, so only the first pass makes them.
  if (lab.pass > 0) return;
  const systems: RunningContender[] = [];
  for (const contender of contenders) {
    systems.push(await startContender(lab, contender, { nodes: 1, isBatched: true }));
  }
  if (filling !== null) await measureSets(lab, systems, `${filling}, sets`, sets);
  await measureSets(lab, systems, `${full}, sets`, sets);
  for (const system of systems) {
    recordMemory(lab, system, full, 0);
    await settle(lab, system);
  }
  await measureRestarts(lab, systems, full);
}

export const measureFullHistory = (lab: Lab, contenders: readonly Contender[]): Promise<void> =>
  measureHistory(lab, contenders, SMALL_VALUES);

export const measureDocuments = (lab: Lab, contenders: readonly Contender[]): Promise<void> =>
  measureHistory(lab, contenders, DOCUMENTS);
