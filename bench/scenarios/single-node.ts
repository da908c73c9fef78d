/** The memory and the restarts of a single node that holds much data. */
import type { RunningContender } from "../contenders";
import type { Lab } from "../lab";
import { readCpuSeconds, readMemoryMiB } from "../peers/usage";
import { rotated } from "../rounds";

/** A node has settled if it uses less than a tenth of a core for this long. */
const SETTLE_MS = 3_000;
const SETTLE_CHECKS_MAX = 20;

/** Waits for snapshots and garbage collection, which would slow down the next system. */
export async function settle(lab: Lab, { peer }: RunningContender): Promise<void> {
  for (let checks = 0; checks < SETTLE_CHECKS_MAX && !lab.isQuick; checks++) {
    const before = readCpuSeconds(peer.pids);
    await Bun.sleep(SETTLE_MS);
    if ((readCpuSeconds(peer.pids) - before) * 1_000 < SETTLE_MS / 10) return;
  }
}

export function recordMemory(
  lab: Lab,
  { name, peer }: RunningContender,
  load: string,
  round: number,
) {
  for (const pid of peer.pids) {
    const [residentMiB, peakMiB] = [readMemoryMiB(pid, "VmRSS"), readMemoryMiB(pid, "VmHWM")];
    lab.record(load, name, round, { residentMiB, peakMiB });
  }
}

/** Kills and restarts each system once in every round. `state` names what they hold. */
export async function measureRestarts(
  lab: Lab,
  systems: readonly RunningContender[],
  state: string,
): Promise<void> {
  for (let round = 0; round < lab.rounds; round++) {
    for (const system of rotated(systems, round)) {
      await system.peer.stop();
      const startMs = performance.now();
      await system.peer.start();
      const failoverMs = performance.now() - startMs;
      lab.record(`${state}, restart after a kill`, system.name, round, { failoverMs });
      await settle(lab, system);
      recordMemory(lab, system, `${state}, restarted`, round);
    }
  }
}
