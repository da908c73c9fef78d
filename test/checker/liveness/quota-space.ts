/** The memory quota stays in force during the liveness phase, so a write may not fit. */
import { SHARED_FROM } from "../../../src/actors/writes/quota-policy";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import type { Run } from "../run";

/** Covers a few short keys with their lease, session and cached results. */
const OVERHEAD_BYTES = 2000;

/** Whether a write with this many bytes of values fits, whatever its account already holds. */
export function fitsQuota({ running }: SimulatedNode, valueBytes = 0): boolean {
  const quota = inspect(running)?.quota.status();
  return !quota || quota.dataBytes + valueBytes + OVERHEAD_BYTES <= SHARED_FROM * quota.quotaBytes;
}

/** Whether the leader may refuse such a write, so that a check cannot demand it. */
export function isQuotaFull({ cluster, exemptions, scenario }: Run, valueBytes = 0): boolean {
  const leader = scenario.setup.quotaBytes === undefined ? null : cluster.leader();
  return exemptions.applies("fullQuota", leader !== null && !fitsQuota(leader, valueBytes));
}
