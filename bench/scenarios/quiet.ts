/** Clusters that are mostly idle, without any warm-up, so that their code is not optimized. */
import { type Contender, type RunningContender, startContender } from "../contenders";
import type { Lab } from "../lab";
import type { Calls } from "../load/callers";
import { VALUE_BYTES } from "../load/values";
import { readCpuSeconds } from "../peers/usage";
import { PASSES } from "../results";
import { rotated, rotatedBothWays } from "../rounds";
import { quantile } from "../statistics";

const SETS: Calls = { call: "set", keys: 10_000, valueBytes: VALUE_BYTES };
/** Each system gets one call in this time. */
const CALL_INTERVAL_MS = 200;
/** etcd syncs again up to this long after a set. */
const ETCD_SYNC_DELAY_MS = 100;
/** The sets of a round, and also its gets. */
const CALLS_PER_ROUND = 40;
const FIRST_SECONDS = 3;
const REST_MS = 30_000;
/** Long enough for a runtime to discard the code that it has compiled. */
const SILENCE_MS = 600_000;
const QUICK_SHARE = 0.05;

/** The rate of one caller, from the moment that a cluster accepts writes. */
async function measureFirstSeconds(lab: Lab, contender: Contender, share: number): Promise<void> {
  const load = "sets, 1 caller, first 3 s";
  const system = await startContender(lab, contender);
  const run = () => system.program.run({ ...SETS, callers: 1, seconds: FIRST_SECONDS * share });
  lab.record(load, system.name, 0, await lab.measure(load, system, run));
  await system.peer.stop();
}

/** Measures the CPU time of all systems at once, because they are too idle to compete. */
async function measureCpu(
  lab: Lab,
  systems: readonly RunningContender[],
  load: string,
  work: () => Promise<void>,
): Promise<void> {
  const before = systems.map((system) => ({ system, cpu: readCpuSeconds(system.peer.pids) }));
  const startMs = performance.now();
  await work();
  const seconds = (performance.now() - startMs) / 1_000;
  for (const { cpu, system } of before) {
    const { pids } = system.peer;
    const cpuPercent = (100 * (readCpuSeconds(pids) - cpu)) / seconds / pids.length;
    lab.record(load, system.name, 0, { cpuPercent });
  }
}

/** Divides the interval between the systems, so that no call overlaps etcd's deferred sync. */
function pauseAfterMs(system: RunningContender, systems: readonly RunningContender[]): number {
  if (system.name === "etcd") return ETCD_SYNC_DELAY_MS;
  const others = systems.filter(({ name }) => name !== "etcd").length;
  return (CALL_INTERVAL_MS - (systems.length - others) * ETCD_SYNC_DELAY_MS) / others;
}

/** Alternates between the systems call by call. A set of one key is followed by its get. */
async function measureCalls(
  lab: Lab,
  systems: readonly RunningContender[],
  age: string,
  share: number,
): Promise<void> {
  for (let round = 0; round < lab.rounds; round++) {
    const cells = (["set", "get"] as const).map((call) =>
      systems.map((system) => ({ call, system, latenciesMs: [] as number[] })),
    );
    for (let turn = 0; turn < CALLS_PER_ROUND * share; turn++) {
      const order = cells.flatMap((row) => rotatedBothWays(row, turn));
      for (const { call, latenciesMs, system } of order) {
        const running = system.program.run({ ...SETS, call, keys: 1, callers: 1, count: 1 });
        const { perSecond = 0 } = (await lab.complete(age, system, running)).metrics;
        latenciesMs.push(1_000 / perSecond);
        await Bun.sleep(pauseAfterMs(system, systems));
      }
    }
    for (const { call, latenciesMs, system } of cells.flat()) {
      const [p50Ms, p95Ms] = [quantile(latenciesMs, 0.5), quantile(latenciesMs, 0.95)];
      lab.record(`${call}s, ${age}`, system.name, round, { p50Ms, p95Ms });
    }
  }
}

export async function measureQuiet(lab: Lab, contenders: readonly Contender[]): Promise<void> {
  const share = lab.isQuick ? QUICK_SHARE : 1;
  const order = rotated(contenders, lab.pass);
  for (const contender of order) await measureFirstSeconds(lab, contender, share);
  // They start together, so that they have the same age.
  const systems = await Promise.all(order.map((contender) => startContender(lab, contender)));
  const during = (load: string, work: () => Promise<void>) => measureCpu(lab, systems, load, work);
  await during("at rest, new processes", () => Bun.sleep(REST_MS * share));
  await during("calls, new processes", () => measureCalls(lab, systems, "new processes", share));
  // Only the last pass of a complete run waits, because that takes so long.
  if (lab.pass !== PASSES - 1 && !lab.isQuick) return;
  await during("at rest, for 10 minutes", () =>
    Bun.sleep(lab.isQuick ? REST_MS * share : SILENCE_MS),
  );
  await measureCalls(lab, systems, "after 10 minutes at rest", share);
}
