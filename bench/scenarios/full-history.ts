/** One node under sustained writes to the same keys, until its history is full and beyond. */
import { type Contender, type RunningContender, startContender } from "../contenders";
import type { Lab } from "../lab";
import type { ClosedLoop } from "../load/callers";
import { VALUE_BYTES } from "../load/values";
import { rotated } from "../rounds";
import { measureRestarts, recordMemory, settle } from "./single-node";

const SETS: ClosedLoop = { call: "set", keys: 10_000, valueBytes: VALUE_BYTES, callers: 64 };
/** Each round includes a snapshot. About 880,000 sets fill Balsa's default history. */
const ROUND_SETS = 200_000;
const QUICK_ROUND_SETS = 2_000;
const FULL = "a full history";

/** Makes one unmeasured round of sets on each system, and then the measured ones. */
async function measureSets(
  lab: Lab,
  systems: readonly RunningContender[],
  load: string,
): Promise<void> {
  const count = lab.isQuick ? QUICK_ROUND_SETS : ROUND_SETS;
  const run = ({ program }: RunningContender) => program.run({ ...SETS, count });
  for (const system of systems) await lab.measure(load, system, () => run(system));
  for (let round = 0; round < lab.rounds; round++) {
    for (const system of rotated(systems, round)) {
      lab.record(load, system.name, round, await lab.measure(load, system, () => run(system)));
    }
  }
}

export async function measureFullHistory(
  lab: Lab,
  contenders: readonly Contender[],
): Promise<void> {
  // The sets take minutes, so only the first pass makes them.
  if (lab.pass > 0) return;
  const systems: RunningContender[] = [];
  for (const contender of contenders) {
    systems.push(await startContender(lab, contender, { nodes: 1, isBatched: true }));
  }
  await measureSets(lab, systems, "filling the history, sets");
  await measureSets(lab, systems, `${FULL}, sets`);
  for (const system of systems) {
    recordMemory(lab, system, FULL, 0);
    await settle(lab, system);
  }
  await measureRestarts(lab, systems, FULL);
}
