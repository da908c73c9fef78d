/** One node with a million keys: loading them, its memory, and its restart after a kill. */
import { type Contender, type RunningContender, startContender } from "../contenders";
import type { Lab } from "../lab";
import type { Calls } from "../load/callers";
import { VALUE_BYTES } from "../load/values";
import { rotated } from "../rounds";
import { measureRestarts, recordMemory, settle } from "./single-node";

const KEYS = 1_000_000;
const QUICK_KEYS = 9_000;
const READ_INTERVAL_MS = 20;
const READ_MS_MAX = 60_000;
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

export async function measureMillionKeys(
  lab: Lab,
  contenders: readonly Contender[],
): Promise<void> {
  const systems: RunningContender[] = [];
  for (const contender of contenders) {
    systems.push(await startContender(lab, contender, { nodes: 1, isBatched: true }));
  }
  const loads = systems.map((system) => ({ system, readsMs: [] as number[] }));
  for (let round = 0; round < lab.rounds; round++) {
    for (const { readsMs, system } of rotated(loads, lab.pass + round)) {
      readsMs.push(await loadPart(lab, system, round));
    }
  }
  for (const { readsMs, system } of loads) {
    lab.record(LOAD, system.name, 0, { readMsMax: Math.max(...readsMs) });
    recordMemory(lab, system, `${LOAD}, loaded`, 0);
  }
  // A load yields one peak and one longest read, so every pass loads. Restarts have their rounds.
  if (lab.pass > 0) return;
  await measureRestarts(lab, systems, LOAD);
  for (const system of systems) {
    await system.snapshot(system.peer);
    await settle(lab, system);
  }
  await measureRestarts(lab, systems, "no log to replay");
}
