/**
 * Records conditions that have no statechart, in the form of transitions: blocked writes, the
 * health of the disk, pauses, gaps between commits, replaced members, expired certificates,
 * recoveries, restores and the intent to stop. Every run starts healthy. The reasons contain no
 * keys.
 */

import { formatBytes, QUOTA_REJECTS } from "../actors/runtime/status-messages";
import { remainingQuotaBytes } from "../actors/writes/memory-quota";
import { type CertificateStatus, type CertificateUse, portLabel } from "../base/certificates";
import { configurationOf } from "../machines/raft/context";
import { termAt } from "../machines/raft/log-shape";
import type { RaftContext } from "../machines/raft/types";
import {
  because,
  type Explanation,
  type SpokenCause,
  type StopCode,
  type TransitionCause,
} from "../model/causes";
import { type DiskState, REJECTION_HOLD_MS } from "../model/conditions";
import { type LogIndex, membersOf, type NodeId, type Term } from "../model/types";
import type { TransitionFields } from "./machine-tracker";
import { type ClockAnomaly, STALL_MS_MIN } from "./stall-detector";
import { diagnoseDisk, diskStallMs } from "./why/disk";
import type { ProgressInputs, QuotaRejection } from "./why/evidence";
import { explainWrites, type WritesCode } from "./why/writes";

/** The conditions under which writes wait for a commit instead of being rejected. */
const WAITING: ReadonlySet<string> = new Set<WritesCode>([
  "no_leader",
  "no_quorum",
  "transferring",
  "leaving",
  "not_durable",
  "not_committed",
]);

export interface ConditionInputs extends ProgressInputs {
  /** How many writes through this node have failed with `out_of_space`. */
  readonly spaceRejections: number;
  readonly certificates: readonly CertificateStatus[];
}

export class Conditions {
  readonly #states = { writes: "flowing", disk: "ok" };
  /** The ID under which each name was last a member. */
  readonly #idsByName = new Map<string, NodeId>();
  readonly #expired = new Set<CertificateUse>();
  #commitIndex: LogIndex | null = null;
  /** The term and the time of the last commit. The term is null before this run's first. */
  #commitTerm: Term | null = null;
  #committedMs = Number.NEGATIVE_INFINITY;
  /** Since when the commits have followed each other too closely for a pause between them. */
  #committingSinceMs = 0;
  /** Whether writes have begun to wait since the last commit, and still do. */
  #isWaiting = false;
  /**
   * How many writes had failed with `out_of_space` at the previous sample. Null if that sample
   * found writes blocked, which already explains any rejections that follow.
   */
  #spaceRejections: number | null = null;
  #quotaRejection: QuotaRejection | null = null;

  constructor(
    private readonly nowMs: () => number,
    private readonly record: (fields: TransitionFields) => void,
  ) {}

  get quotaRejection(): QuotaRejection | null {
    return this.#quotaRejection;
  }

  /** Records the conditions that have changed since the previous sample. */
  sample(inputs: ConditionInputs): void {
    const { context, disk, quota } = inputs.diagnostics;
    for (const each of inputs.certificates)
      this.#sampleCertificate(each, inputs.diagnostics.wallMs);
    const { says, state } = diagnoseDisk(inputs);
    if (state !== this.#states.disk) {
      const cause = diskCause(state, inputs);
      this.#enter("disk", state, { cause, reason: says }, disk.durableIndex);
    }
    const { code, says: reason } = this.#diagnoseWrites(inputs);
    if (code === this.#states.writes) return;
    const isAboutQuota = code === "quota_full" || this.#states.writes === "quota_full";
    const cause = writesCause(code, inputs, isAboutQuota);
    const usage =
      isAboutQuota && quota !== null
        ? `; the data uses ${formatBytes(quota.dataBytes)} of ${formatBytes(quota.quotaBytes)}`
        : "";
    this.#enter("writes", code, { cause, reason: reason + usage }, context.commitIndex);
    this.#isWaiting = WAITING.has(code);
  }

  onClockAnomaly({ amountMs, kind }: ClockAnomaly): void {
    const ms = Math.round(amountMs);
    const nowMs = this.nowMs();
    const hasKeptCommitting =
      this.#committingSinceMs <= nowMs - ms && nowMs - this.#committedMs < STALL_MS_MIN;
    if (kind === "jumped") this.#note("process", "clock.jumped", { kind: "clock_set", ms }, null);
    else this.#note("process", hasKeptCommitting ? "delayed" : "paused", { kind, ms }, null);
  }

  onNewHistory(kind: "recovered" | "restored"): void {
    this.#note("history", kind, { kind }, null);
  }

  onStopping(code: StopCode): void {
    this.#note("process", "stopping", { kind: "stopping", code }, null);
  }

  /**
   * Records the first commit of a term or after a wait, with the time since the previous one. It is
   * called after every step of Raft, so it allocates nothing otherwise.
   */
  onRaftStep({ commitIndex, currentTerm, log }: RaftContext): void {
    if (commitIndex === this.#commitIndex) return;
    const isStart = this.#commitIndex === null;
    this.#commitIndex = commitIndex;
    const isNewTerm = currentTerm !== this.#commitTerm;
    // Learning of an earlier leader's commits does not show that the new one can commit.
    if (isStart || (isNewTerm && termAt(log, commitIndex) !== currentTerm)) return;
    const nowMs = this.nowMs();
    if (isNewTerm || this.#isWaiting) {
      const ms = this.#commitTerm === null ? 0 : Math.round(nowMs - this.#committedMs);
      const kind = isNewTerm ? "first_commit" : "resumed";
      this.#note("commits", "resumed", { kind, ms }, commitIndex);
    }
    if (nowMs - this.#committedMs >= STALL_MS_MIN) this.#committingSinceMs = nowMs;
    this.#commitTerm = currentTerm;
    this.#committedMs = nowMs;
    this.#isWaiting = false;
  }

  /** Records each name that has another ID in this committed configuration than before. */
  onMembersSettled(context: RaftContext): void {
    const members = membersOf(configurationOf(context));
    // A new member replays the configurations from before its time, which are not news.
    if (!members.some(({ id }) => id === context.id)) return;
    for (const { id, name } of members) {
      if (name === undefined) continue;
      const oldId = this.#idsByName.get(name) ?? id;
      this.#idsByName.set(name, id);
      if (oldId === id) continue;
      this.record({
        machine: `member/${id}`,
        from: null,
        event: "replaced",
        to: "member",
        index: context.configurations.at(-1)?.index ?? null,
        cause: { kind: "replaced", node: oldId },
        reason:
          `node ${id} replaces node ${oldId} under the name ${name}, ` +
          "with a new data directory",
      });
    }
  }

  #sampleCertificate({ expiryMs, use }: CertificateStatus, wallMs: number): void {
    const isExpired = expiryMs <= wallMs;
    if (isExpired === this.#expired.has(use)) return;
    if (isExpired) this.#expired.add(use);
    else this.#expired.delete(use);
    const [from, to] = isExpired ? ["valid", "expired"] : ["expired", "valid"];
    const why = isExpired
      ? because({ kind: "expired", code: use })
      : { cause: null, reason: `the certificate for the ${portLabel(use)} is valid again` };
    this.record({ machine: `certificate/${use}`, from, event: "sampled", to, index: null, ...why });
  }

  /** The quota rejects large writes, and those of large holders, before it is reported as full. */
  #diagnoseWrites(inputs: ConditionInputs): { code: WritesCode; says: string } {
    const { nowMs, quota } = inputs.diagnostics;
    const writes = explainWrites(inputs);
    const before = this.#spaceRejections;
    this.#spaceRejections = writes.ok ? inputs.spaceRejections : null;
    if (!writes.ok || quota === null || remainingQuotaBytes(quota) === null) {
      this.#quotaRejection = null;
    } else if (before !== null && inputs.spaceRejections > before) {
      this.#quotaRejection = { atMs: nowMs, dataBytes: quota.dataBytes };
    }
    const isRejecting = nowMs - (this.#quotaRejection?.atMs ?? -Infinity) < REJECTION_HOLD_MS;
    return isRejecting ? { code: "quota_full", says: QUOTA_REJECTS } : writes;
  }

  #enter(machine: "writes" | "disk", to: string, why: Explanation, index: LogIndex): void {
    const from = this.#states[machine];
    this.#states[machine] = to;
    this.record({ machine, from, event: "sampled", to, index, ...why });
  }

  /** Records an event that changes no state. */
  #note(machine: string, event: string, cause: SpokenCause, index: LogIndex | null): void {
    this.record({ machine, from: "running", event, to: "running", index, ...because(cause) });
  }
}

/** A disk is reported as slow, and as fast again, only several syncs after the change. */
function diskCause(state: DiskState, inputs: ProgressInputs): TransitionCause | null {
  const { disk, nowMs } = inputs.diagnostics;
  if (state === "stalled") return { kind: "stalled", age: Math.round(diskStallMs(inputs)) };
  if ((state !== "slow" && state !== "ok") || disk.slowSyncs === null) return null;
  const age = Math.round(nowMs - (state === "slow" ? disk.slowSyncs.fromMs : disk.slowSyncs.toMs));
  return { kind: "syncs", ms: Math.round(disk.slowSyncMs ?? 0), age };
}

function writesCause(
  code: WritesCode,
  { diagnostics, stalledForMs }: ProgressInputs,
  isAboutQuota: boolean,
): TransitionCause | null {
  const { alarms, peers, quorum, quota, stalledMs } = diagnostics;
  if (code === "alarm") {
    const isCorrupt = alarms.some(({ kind }) => kind === "corrupt");
    return { kind: "alarm", code: isCorrupt ? "corrupt" : "no_space" };
  }
  if (code === "no_quorum") {
    const silences = peers.filter(({ voter }) => voter).map(({ silenceMs }) => silenceMs ?? 0);
    // The leader itself is the first voter of a quorum.
    const age = silences.sort((a, b) => a - b)[quorum.needed - 2] ?? 0;
    return { kind: "stalled", age: Math.round(age) };
  }
  if (code === "not_durable" || code === "not_committed" || code === "apply_stalled")
    return { kind: "stalled", age: Math.round(Math.max(stalledForMs("commit"), stalledMs)) };
  if (!isAboutQuota || quota === null) return null;
  const state = quota.state === "full" ? "full" : "rejecting";
  const sizes = { bytes: quota.dataBytes, quota: quota.quotaBytes };
  return { kind: "quota", code: code === "quota_full" ? state : "free", ...sizes };
}
