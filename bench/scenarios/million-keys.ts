/** One node with a million keys: loading them, its memory, and its restart after a kill. */
import { type Contender, type RunningContender, startContender } from "../contenders";
import type { Lab } from "../lab";
import type { Calls } from "../load/callers";
import { VALUE_BYTES } from "../load/values";
import { readCpuSeconds, readMemoryMiB } from "../peers/usage";
import { rotated } from "../rounds";

const KEYS = 1_000_000;
const QUICK_KEYS = 9_000;
const READ_INTERVAL_MS = 20;
const READ_MS_MAX = 60_000;
/** A node has settled if it uses less than a tenth of a core for this long. */
const SETTLE_MS = 3_000;
const SETTLE_CHECKS_MAX = 20;
const LOAD = "a million keys";

/** Reads a key now and then until `work` is done, and returns the longest read. */
async function longestReadMs({ peer }: RunningContender, work: Promise<object>): Promise<number> {
  const { leader } = await peer.leadership();
  let longestMs = 0;
  while ((await Promise.race([work, Bun.sleep(READ_INTERVAL_MS)])) === undefined) {
    const startMs = performance.now();
    await peer.product.read(leader.url, AbortSignal.timeout(READ_MS_MAX));
    longestMs = Math.max(longestMs, performance.now() - startMs);
  }
  return longestMs;
}

/** Waits for snapshots and garbage collection, which would slow down the next system. */
async function settle(lab: Lab, { peer }: RunningContender): Promise<void> {
  for (let checks = 0; checks < SETTLE_CHECKS_MAX && !lab.isQuick; checks++) {
    const before = readCpuSeconds(peer.pids);
    await Bun.sleep(SETTLE_MS);
    if ((readCpuSeconds(peer.pids) - before) * 1_000 < SETTLE_MS / 10) return;
  }
}

/** Adds one round's part of the keys, and returns the longest read meanwhile. */
async function loadPart(lab: Lab, system: RunningContender, round: number): Promise<number> {
  const keys = lab.isQuick ? QUICK_KEYS : KEYS;
  const sets: Calls = { call: "set", keys, valueBytes: VALUE_BYTES };
  const running = system.program.run({ ...sets, callers: 64, count: Math.ceil(keys / lab.rounds) });
  const [{ metrics }, readMsMax] = await Promise.all([
    lab.complete(LOAD, system, running),
    longestReadMs(system, running),
  ]);
  lab.record(`${LOAD}, sets`, system.name, round, metrics);
  await settle(lab, system);
  return readMsMax;
}

function recordMemory(lab: Lab, { name, peer }: RunningContender, load: string, round: number) {
  for (const pid of peer.pids) {
    const [residentMiB, peakMiB] = [readMemoryMiB(pid, "VmRSS"), readMemoryMiB(pid, "VmHWM")];
    lab.record(load, name, round, { residentMiB, peakMiB });
  }
}

async function restart(lab: Lab, system: RunningContender, round: number): Promise<void> {
  const load = `${LOAD}, restart after a kill`;
  await system.peer.stop();
  const startMs = performance.now();
  await system.peer.start();
  lab.record(load, system.name, round, { failoverMs: performance.now() - startMs });
  await settle(lab, system);
  recordMemory(lab, system, `${LOAD}, restarted`, round);
}

export async function measureMillionKeys(
  lab: Lab,
  contenders: readonly Contender[],
): Promise<void> {
  // Loading takes minutes, so only the first pass does it.
  if (lab.pass > 0) return;
  const systems: RunningContender[] = [];
  for (const contender of contenders) {
    systems.push(await startContender(lab, contender, { nodes: 1, isBatched: true }));
  }
  const loads = systems.map((system) => ({ system, readsMs: [] as number[] }));
  for (let round = 0; round < lab.rounds; round++) {
    for (const { readsMs, system } of rotated(loads, round)) {
      readsMs.push(await loadPart(lab, system, round));
    }
  }
  for (const { readsMs, system } of loads) {
    lab.record(LOAD, system.name, 0, { readMsMax: Math.max(...readsMs) });
    recordMemory(lab, system, `${LOAD}, loaded`, 0);
  }
  for (let round = 0; round < lab.rounds; round++) {
    for (const system of rotated(systems, round)) await restart(lab, system, round);
  }
}
