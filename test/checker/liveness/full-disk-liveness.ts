/** Liveness checks for a leader with a full disk. */

import { majority } from "../../../src/machines/raft/context";
import { textToKey } from "../../../src/model/key";
import { trusted } from "../../../src/simulation/cluster/pending-request";
import { toCommand, type WriteCall } from "../../../src/simulation/cluster/write-call";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { KEPT_PREFIX } from "../../../src/store/directory/kept-files";
import { inspect } from "../../support/inspect";
import { FULL_DISK_LIVENESS } from "../check-names";
import { scaledMs } from "../conditions";
import type { Run } from "../run";
import { isQuotaFull } from "./quota-space";

/** Only some runs fill a disk, because the check is slow. */
const FULL_CHANCE = 0.25;
/** Time for a transfer and the write. A full leader tries each successor in turn. */
const SOON_MS = 10_000;
/** Timeout and retry interval of the write. */
const ATTEMPT_MS = 500;
/** Larger than a simulated node's disk reserve plus its preallocated log space. */
const HUGE_CHARS = 20_000;

/**
 * Checks that a set succeeds and leadership moves when the leader's disk is full, provided that the
 * other core voters form a quorum and have free space.
 */
export function checkFullDiskLiveness(run: Run, core: readonly SimulatedNode[]): void {
  if (run.cluster.random.fork("room").chance(FULL_CHANCE)) checkSuccessorElected(run, core);
}

/** The unconditional form of `checkFullDiskLiveness`. */
export function checkSuccessorElected(run: Run, core: readonly SimulatedNode[]): void {
  const { cluster, configuration } = run;
  const full = cluster.leader();
  const others = core.filter(
    (node) => node !== full && configuration.voters.some(({ id }) => id === node.id),
  );
  if (full === null || others.length < majority(configuration.voters.length)) return;
  if (isQuotaFull(run, HUGE_CHARS)) return;
  fillDisk(full);
  let writeResult: unknown = "not answered";
  const retryUntilOk = (): void =>
    full.ask(
      (end) => {
        writeResult = end;
        if (isRefused(end)) cluster.clock.schedule(ATTEMPT_MS, retryUntilOk);
      },
      (actor, answer) =>
        inspect(actor).proposals.propose(toCommand(hugeWrite), trusted(ATTEMPT_MS), answer),
    );
  cluster.act(retryUntilOk);
  let hasDetected = false;
  const isResolved = () => {
    const hasFreeSpace = full.running?.log.hasFreeSpace ?? false;
    hasDetected ||= !hasFreeSpace;
    // A snapshot may free space before the write arrives. Keep the disk full until it is noticed.
    if (!hasDetected) fillDisk(full);
    const leader = cluster.leader();
    // A leader that has freed enough space since then has no reason to hand over.
    const hasRecovered = hasDetected && hasFreeSpace;
    return leader !== null && (leader !== full || hasRecovered) && !isRefused(writeResult);
  };
  if (!cluster.runUntil(isResolved, scaledMs(run.scenario.setup, SOON_MS))) {
    const leader = cluster.leader()?.id ?? "none";
    const result = isRefused(writeResult) ? String(writeResult) : JSON.stringify(writeResult);
    const detail = `the disk of node ${full.id} is full; leader: ${leader}; result of a set`;
    cluster.violate(FULL_DISK_LIVENESS, `${detail}: ${result}`);
  }
  full.disk.capacityBytes = Number.POSITIVE_INFINITY;
}

/** Leaves no free space, even after the node has deleted its kept files. */
function fillDisk({ disk }: SimulatedNode): void {
  const kept = disk.list().filter((name) => name.startsWith(KEPT_PREFIX));
  disk.capacityBytes = disk.usedBytes - kept.reduce((sum, name) => sum + disk.file(name).size, 0);
}

const isRefused = (end: unknown): boolean => end instanceof Error || typeof end === "string";

const hugeWrite: WriteCall = {
  op: "set",
  key: textToKey("huge"),
  value: { kind: "text", text: "x".repeat(HUGE_CHARS) },
  condition: null,
  idempotencyKey: "huge",
};
