/**
 * Records what no statechart shows as transitions: blocked writes, the health of the disk, pauses,
 * gaps between commits and replaced members. Every run starts healthy, and a healthy node records
 * nothing. The reasons contain no keys.
 */

import { configurationOf } from "../../machines/raft/context";
import { termAt } from "../../machines/raft/log-shape";
import type { RaftContext } from "../../machines/raft/types";
import {
  commitGapReason,
  pausedReason,
  QUOTA_REJECTS,
  REJECTION_HOLD_MS,
  replacedReason,
  withQuotaUsage,
} from "../../model/conditions";
import { type LogIndex, membersOf, type NodeId, type Term } from "../../model/types";
import { formatBytes } from "../runtime/phrases";
import { remainingQuotaBytes } from "../writes/memory-quota";
import type { TransitionFields } from "./machine-tracker";
import { type ClockAnomaly, describeJump } from "./stall-detector";
import { diagnoseDisk } from "./why/disk";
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
}

export class Conditions {
  readonly #states = { writes: "flowing", disk: "ok" };
  /** The ID under which each name was last a member. */
  readonly #idsByName = new Map<string, NodeId>();
  #commitIndex: LogIndex | null = null;
  /** The term and the time of the last commit. The term is null before this run's first. */
  #commitTerm: Term | null = null;
  #committedMs = 0;
  /** Whether writes have begun to wait since the last commit, and still do. */
  #isWaiting = false;
  /** The previous sample's count, or null if its diagnosis already explained any rejections. */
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
    const { says, state } = diagnoseDisk(inputs);
    this.#enter("disk", state, says, disk.durableIndex);
    const writes = this.#diagnoseWrites(inputs);
    const isAboutQuota = writes.code === "quota_full" || this.#states.writes === "quota_full";
    const reason =
      isAboutQuota && quota !== null
        ? withQuotaUsage(writes.says, formatBytes(quota.dataBytes), formatBytes(quota.quotaBytes))
        : writes.says;
    if (this.#enter("writes", writes.code, reason, context.commitIndex)) {
      this.#isWaiting = WAITING.has(writes.code);
    }
  }

  onClockAnomaly({ amountMs, kind }: ClockAnomaly): void {
    if (kind === "paused") this.#note("process", "paused", pausedReason(amountMs), null);
    else this.#note("process", "clock.jumped", describeJump(amountMs), null);
  }

  /**
   * Records the time between two commits if an election or a wait lay between them. It is called
   * after every step of Raft, so it allocates nothing otherwise.
   */
  onRaftStep({ commitIndex, currentTerm, log }: RaftContext): void {
    if (commitIndex === this.#commitIndex) return;
    const isStart = this.#commitIndex === null;
    this.#commitIndex = commitIndex;
    const isNewTerm = currentTerm !== this.#commitTerm;
    // Learning of an earlier leader's commits does not show that the new one can commit.
    if (isStart || (isNewTerm && termAt(log, commitIndex) !== currentTerm)) return;
    const nowMs = this.nowMs();
    if (this.#commitTerm !== null && (isNewTerm || this.#isWaiting)) {
      this.#note("commits", "resumed", commitGapReason(nowMs - this.#committedMs), commitIndex);
    }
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
        ...{ machine: `member/${id}`, from: null, event: "replaced", to: "member" },
        index: context.configurations.at(-1)?.index ?? null,
        reason: replacedReason(name, oldId, id),
      });
    }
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

  /** Returns whether the state has changed. */
  #enter(machine: "writes" | "disk", to: string, reason: string, index: LogIndex): boolean {
    const from = this.#states[machine];
    if (from === to) return false;
    this.#states[machine] = to;
    this.record({ machine, from, event: "sampled", to, index, reason });
    return true;
  }

  /** Records an event that is only noticed once it is over. */
  #note(machine: string, event: string, reason: string, index: LogIndex | null): void {
    this.record({ machine, from: "running", event, to: "running", index, reason });
  }
}
