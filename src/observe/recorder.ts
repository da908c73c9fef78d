/**
 * Records the transitions of all state machines of a node. A step that changes no state costs only
 * a few comparisons.
 */

import type { Clock } from "../actors/runtime/clock";
import type { Cause, MachineWatch, RaftState, TimingWatch } from "../actors/runtime/machine-watch";
import type { EnrollmentContext, EnrollmentEvent } from "../machines/enrollment/enrollment.machine";
import type { AcceptanceContext, AcceptanceEvent } from "../machines/links/acceptance.machine";
import type { ConnectionContext, ConnectionEvent } from "../machines/links/connection.machine";
import type { Progress } from "../machines/raft/progress";
import type { RaftContext, RaftEvent } from "../machines/raft/types";
import type { SnapshotterContext, SnapshotterEvent } from "../machines/snapshots/snapshotter-setup";
import { because, type CauseKind, type StopCode } from "../model/causes";
import type { NodeId, Term } from "../model/types";
import { type ConditionInputs, Conditions } from "./conditions";
import { enrollmentDescriber } from "./describers/enrollment";
import { acceptanceDescriber, connectionDescriber } from "./describers/links";
import { membershipDescriber, membershipState, raftDescriber } from "./describers/raft";
import { type RecoveryContext, recoveryDescriber, recoveryState } from "./describers/recovery";
import { replicatorDescriber, whyReplicatorEnded } from "./describers/replicator";
import { snapshotterDescriber } from "./describers/snapshotter";
import { type Election, Elections } from "./elections";
import { FlapDamper } from "./flap-damper";
import {
  type JsonFields,
  type MachineDescriber,
  type MachineState,
  MachineTracker,
  type TransitionFields,
} from "./machine-tracker";
import type { ClockAnomaly } from "./stall-detector";
import type { RecentTransitions, Transition } from "./transitions";
import type { QuotaRejection } from "./why/evidence";

/** The machines that can flap. Roles, members and snapshots are always recorded. */
const DAMPED = /^(link|acceptance|replicator|writes|disk|process|commits)\b/;
/** These occur once per term or run, and an incident report relies on finding them. */
const UNDAMPED: readonly CauseKind[] = ["first_commit", "stopping"];

export interface RecorderOptions {
  readonly node: NodeId;
  /** The result of recovery at startup, which is recorded as the first transition. */
  readonly recovery: RecoveryContext;
  /** May contain transitions of earlier runs. Sequence numbers continue after them. */
  readonly recent: RecentTransitions;
  readonly clock: Pick<Clock, "nowMs" | "wallMs">;
  readonly timings?: TimingWatch;
  /** Called synchronously during the step, so it must be fast and must not throw. */
  onTransition(transition: Transition): void;
}

export class Recorder implements MachineWatch {
  readonly timings: TimingWatch | undefined;
  readonly #options: RecorderOptions;
  readonly #nowMs = (): number => this.#options.clock.nowMs();
  readonly #damper = new FlapDamper(this.#nowMs, (fields) => this.#write(fields));
  readonly #conditions = new Conditions(this.#nowMs, (fields) => this.#record(fields));
  readonly #elections: Elections;
  readonly #raft = this.#createTracker("raft", "raft", raftDescriber);
  readonly #membership = this.#createTracker("membership", null, membershipDescriber);
  readonly #recovery = this.#createTracker<RecoveryContext, RaftEvent>(
    "recovery",
    null,
    recoveryDescriber,
  );
  readonly #compaction = this.#createTracker("compaction", "compaction", snapshotterDescriber);
  readonly #enrollment = this.#createTracker("enrollment", "enrollment", enrollmentDescriber);
  readonly #replicators = new Map<NodeId, MachineTracker<Progress, RaftEvent>>();
  readonly #connections = new Map<NodeId, MachineTracker<ConnectionContext, ConnectionEvent>>();
  readonly #acceptances = new Map<NodeId, MachineTracker<AcceptanceContext, AcceptanceEvent>>();
  #term: Term;
  #progress: ReadonlyMap<NodeId, Progress> = new Map();

  constructor(options: RecorderOptions) {
    const { clock, recovery } = options;
    this.#options = options;
    this.timings = options.timings;
    this.#term = recovery.term;
    this.#elections = new Elections(clock, recovery.term);
    const value = recoveryState(recovery.lostUpTo);
    this.#recovery.observe({ value, context: recovery }, "start");
    if (recovery.origin) this.#conditions.onNewHistory(recovery.origin);
  }

  get lastElection(): Election | null {
    return this.#elections.last;
  }
  /** The Raft state's path (empty before startup) and the time spent in that state. */
  get raftState(): { readonly path: string; readonly inStateMs: number } {
    return this.#raft;
  }

  /** Describes every running machine. */
  describe(): readonly JsonFields[] {
    const tracks = [
      this.#recovery,
      this.#raft,
      ...this.#replicators.values(),
      ...this.#connections.values(),
      ...this.#acceptances.values(),
      this.#compaction,
      this.#membership,
      this.#enrollment,
    ];
    return tracks.filter(({ state }) => state !== null).map((track) => track.describe());
  }

  get quotaRejection(): QuotaRejection | null {
    return this.#conditions.quotaRejection;
  }

  /** Records the conditions that only periodic samples reveal. */
  sample(inputs: ConditionInputs, anomaly: ClockAnomaly | null): void {
    if (anomaly !== null) this.#conditions.onClockAnomaly(anomaly);
    this.#conditions.sample(inputs);
    this.#damper.settle();
  }

  stopping(code: StopCode): void {
    this.#conditions.onStopping(code);
  }

  /** Returns the next transition without recording it. Another one follows within `ms`. */
  signOfLife(ms: number): Transition {
    const states = { machine: "process", from: "running", event: "alive", to: "running" };
    return this.#complete({ ...states, index: null, ...because({ kind: "alive", ms }) });
  }

  /** Records how the node stopped, so that the next run can report it. */
  end(event: ExitEvent, reason: string): void {
    const { state } = this.#raft;
    if (state !== null) this.#trackRecovery(state.context, "timer");
    this.#recovery.end(event, reason);
  }

  raft(state: RaftState, cause: Cause<RaftEvent>): string | null {
    const { context } = state;
    // A follower can go from one leader to the next without leaving its state.
    const isNewLeader = context.currentTerm !== this.#term && context.leaderId !== null;
    this.#term = context.currentTerm;
    const transition = this.#raft.observe(state, cause, isNewLeader);
    this.#elections.observe(context, transition);
    this.#trackMembership(context, cause);
    if (recoveryState(context.lostEntries) !== this.#recovery.path)
      this.#trackRecovery(context, cause);
    this.#trackProgress(context, cause);
    this.#conditions.onRaftStep(context);
    return transition?.reason ?? null;
  }

  compaction(state: MachineState<SnapshotterContext>, cause: Cause<SnapshotterEvent>): void {
    this.#compaction.observe(state, cause);
  }

  enrollment(state: MachineState<EnrollmentContext>, cause: Cause<EnrollmentEvent>): void {
    this.#enrollment.observe(state, cause);
  }

  connection(
    peer: NodeId,
    state: MachineState<ConnectionContext>,
    cause: Cause<ConnectionEvent>,
  ): void {
    const track = this.#connections.getOrInsertComputed(peer, () =>
      this.#createTracker(`link/${peer}`, "connection", connectionDescriber(peer)),
    );
    track.observe(state, cause);
    if (state.value === "stopped") this.#connections.delete(peer);
  }

  acceptance(
    peer: NodeId,
    state: MachineState<AcceptanceContext>,
    cause: Cause<AcceptanceEvent>,
  ): void {
    // The peer has reconnected. The existing tracker continues with the new link.
    if (typeof cause !== "string" && cause.type === "link.replaced") return;
    const track = this.#acceptances.getOrInsertComputed(peer, () =>
      this.#createTracker(`acceptance/${peer}`, "acceptance", acceptanceDescriber(peer)),
    );
    track.observe(state, cause);
    if (state.value === "closed") this.#acceptances.delete(peer);
  }

  /** Tracks the replication progress of each peer while this node is the leader. */
  #trackProgress({ leadership }: RaftContext, cause: Cause<RaftEvent>): void {
    if (leadership === null && this.#replicators.size === 0) return;
    const progress = leadership?.progress ?? new Map<NodeId, Progress>();
    if (progress === this.#progress) return;
    this.#progress = progress;
    for (const [peer, track] of this.#replicators) {
      if (progress.has(peer)) continue;
      track.end("stopped", whyReplicatorEnded(peer, leadership !== null));
      this.#replicators.delete(peer);
    }
    for (const [peer, context] of progress) {
      const track = this.#replicators.getOrInsertComputed(peer, () =>
        this.#createTracker(`replicator/${peer}`, "replicator", replicatorDescriber),
      );
      track.observe({ value: context.state, context }, cause);
    }
  }

  #trackMembership(context: RaftContext, cause: Cause<RaftEvent>): void {
    const known = this.#membership.state?.context.configurations;
    const hasNewConfigurations = context.configurations !== known;
    if (!hasNewConfigurations && this.#membership.path === "settled") return;
    const value = membershipState(context);
    if (!hasNewConfigurations && value === "pending") return;
    // One batch can both append and commit a configuration change.
    const isChanged = context.configurations.at(-1)?.index !== known?.at(-1)?.index;
    this.#membership.observe({ value, context }, cause, isChanged);
    if (value === "settled") this.#conditions.onMembersSettled(context);
  }

  #trackRecovery({ lostEntries, log }: RaftContext, cause: Cause<RaftEvent>): void {
    const known = { ...this.#options.recovery, lastLogIndex: log.lastIndex };
    const context = { ...known, lostUpTo: lostEntries?.upTo ?? null };
    this.#recovery.observe({ value: recoveryState(lostEntries), context }, cause);
  }

  #createTracker<Context, Event>(
    machine: string,
    chart: string | null,
    describer: MachineDescriber<Context, Event>,
  ) {
    const nowMs = this.#nowMs;
    const record = (fields: TransitionFields) => this.#record(fields);
    return new MachineTracker<Context, Event>({ machine, chart, describer, nowMs, record });
  }

  #record(fields: TransitionFields): Transition | null {
    const isDamped =
      DAMPED.test(fields.machine) && !(fields.cause && UNDAMPED.includes(fields.cause.kind));
    return isDamped ? this.#damper.record(fields) : this.#write(fields);
  }

  #write(fields: TransitionFields): Transition {
    const transition = this.#complete(fields);
    this.#options.recent.add(transition);
    this.#options.onTransition(transition);
    return transition;
  }

  #complete({ machine, from, event, to, index, cause, reason }: TransitionFields): Transition {
    const { clock, node, recent } = this.#options;
    return {
      seq: recent.lastSeq + 1,
      node,
      machine,
      from,
      event,
      to,
      term: this.#term,
      index,
      cause,
      reason,
      monotonicMs: Math.round(clock.nowMs()),
      wallMs: clock.wallMs(),
    };
  }
}

/** The event of a run's last transition: a clean stop or a failure. */
export type ExitEvent = "stopped" | "failed";
