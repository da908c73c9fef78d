/**
 * Watches every machine of a node and records each transition. A step that leads nowhere costs a
 * few comparisons.
 */
import type { Clock } from "../actors/clock";
import type { Cause, MachineWatch, RaftState } from "../actors/machine-watch";
import type { AcceptanceContext, AcceptanceEvent } from "../machines/links/acceptance.machine";
import type { ConnectionContext, ConnectionEvent } from "../machines/links/connection.machine";
import type { Progress } from "../machines/raft/progress";
import type { RaftContext, RaftEvent } from "../machines/raft/types";
import type { CompactionContext, CompactionEvent } from "../machines/snapshots/compaction-setup";
import type { NodeId, Term } from "../model/types";
import { type Election, Elections } from "./elections";
import { type Facts, type Look, MachineTrack, type Told, type Words } from "./machine-track";
import type { RecentTransitions, Transition } from "./transitions";
import { compactionWords } from "./words/compaction";
import { acceptanceWords, connectionWords } from "./words/links";
import { membershipState, membershipWords, raftWords } from "./words/raft";
import { type RecoveryContext, recoveryState, recoveryWords } from "./words/recovery";
import { replicatorWords, whyReplicatorEnded } from "./words/replicator";

export interface RecorderOptions {
  readonly node: NodeId;
  /** What this start has found; it is the first thing that is told. */
  readonly recovery: RecoveryContext;
  /** May hold transitions of earlier starts: the numbers continue after them. */
  readonly recent: RecentTransitions;
  readonly clock: Pick<Clock, "nowMs" | "wallMs">;
  /** Called within the step that it tells of: it must neither throw nor take long. */
  onTransition(transition: Transition): void;
}

export class Recorder implements MachineWatch {
  readonly #options: RecorderOptions;
  readonly #elections: Elections;
  readonly #raft = this.#track("raft", "raft", raftWords);
  readonly #membership = this.#track("membership", null, membershipWords);
  readonly #recovery = this.#track<RecoveryContext, RaftEvent>("recovery", null, recoveryWords);
  readonly #compaction = this.#track("compaction", "compaction", compactionWords);
  readonly #replicators = new Map<NodeId, MachineTrack<Progress, RaftEvent>>();
  readonly #connections = new Map<NodeId, MachineTrack<ConnectionContext, ConnectionEvent>>();
  readonly #acceptances = new Map<NodeId, MachineTrack<AcceptanceContext, AcceptanceEvent>>();
  #term: Term;
  #progress: ReadonlyMap<NodeId, Progress> = new Map();

  constructor(options: RecorderOptions) {
    const { clock, recovery } = options;
    this.#options = options;
    this.#term = recovery.term;
    this.#elections = new Elections(clock, recovery.term);
    const value = recoveryState(recovery.forgottenUpTo);
    this.#recovery.see({ value, context: recovery }, "the start");
  }

  get lastElection(): Election | null {
    return this.#elections.last;
  }
  /** The path of the Raft chart's state, "" before the start, and how long it has been in it. */
  get raftState(): { readonly path: string; readonly inStateMs: number } {
    return this.#raft;
  }

  /** Every machine that is there now. */
  describe(): readonly Facts[] {
    const tracks = [
      this.#recovery,
      this.#raft,
      ...this.#replicators.values(),
      ...this.#connections.values(),
      ...this.#acceptances.values(),
      this.#compaction,
      this.#membership,
    ];
    return tracks.filter(({ look }) => look !== null).map((track) => track.describe());
  }

  /** The node ends, and the next start will know how. */
  end(event: LifeEnd, reason: string): void {
    const { look } = this.#raft;
    if (look !== null) this.#seeRecovery(look.context, "a timer");
    this.#recovery.end(event, reason);
  }

  raft(state: RaftState, cause: Cause<RaftEvent>): string | null {
    const { context } = state;
    this.#term = context.currentTerm;
    const moved = this.#raft.see(state, cause);
    this.#elections.see(context, moved);
    this.#seeMembership(context, cause);
    if (recoveryState(context.forgotten) !== this.#recovery.path) this.#seeRecovery(context, cause);
    this.#seeProgress(context, cause);
    return moved?.reason ?? null;
  }

  compaction(look: Look<CompactionContext>, cause: Cause<CompactionEvent>): void {
    this.#compaction.see(look, cause);
  }

  connection(peer: NodeId, look: Look<ConnectionContext>, cause: Cause<ConnectionEvent>): void {
    const track =
      this.#connections.get(peer) ??
      this.#track(`link/${peer}`, "connection", connectionWords(peer));
    this.#connections.set(peer, track);
    track.see(look, cause);
    if (look.value === "stopped") this.#connections.delete(peer);
  }

  acceptance(peer: NodeId, look: Look<AcceptanceContext>, cause: Cause<AcceptanceEvent>): void {
    // The same peer has dialled anew: the track goes on with that link.
    if (typeof cause !== "string" && cause.type === "link.replaced") return;
    const track =
      this.#acceptances.get(peer) ??
      this.#track(`acceptance/${peer}`, "acceptance", acceptanceWords(peer));
    this.#acceptances.set(peer, track);
    track.see(look, cause);
    if (look.value === "closed") this.#acceptances.delete(peer);
  }

  /** Follows the progress of each peer while this node leads. */
  #seeProgress({ leadership }: RaftContext, cause: Cause<RaftEvent>): void {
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
      const track =
        this.#replicators.get(peer) ??
        this.#track(`replicator/${peer}`, "replicator", replicatorWords);
      this.#replicators.set(peer, track);
      track.see({ value: context.state, context }, cause);
    }
  }

  #seeMembership(context: RaftContext, cause: Cause<RaftEvent>): void {
    const known = this.#membership.look?.context.configurations;
    const isOther = context.configurations !== known;
    if (!isOther && this.#membership.path === "settled") return;
    const value = membershipState(context);
    if (!isOther && value === "pending") return;
    // A batch may bring a change together with the news that it is committed.
    const isChanged = context.configurations.at(-1)?.index !== known?.at(-1)?.index;
    this.#membership.see({ value, context }, cause, isChanged);
  }

  #seeRecovery({ forgotten, log }: RaftContext, cause: Cause<RaftEvent>): void {
    const known = { ...this.#options.recovery, lastLogIndex: log.lastIndex };
    const context = { ...known, forgottenUpTo: forgotten?.upTo ?? null };
    this.#recovery.see({ value: recoveryState(forgotten), context }, cause);
  }

  #track<Context, Event>(machine: string, chart: string | null, words: Words<Context, Event>) {
    const nowMs = () => this.#options.clock.nowMs();
    const record = (told: Told) => this.#record(told);
    return new MachineTrack<Context, Event>({ machine, chart, words, nowMs, record });
  }

  #record({ machine, from, event, to, index, reason }: Told): Transition {
    const { clock, node, onTransition, recent } = this.#options;
    const transition: Transition = {
      seq: recent.lastSeq + 1,
      ...{ node, machine, from, event, to },
      term: this.#term,
      ...{ index, reason },
      monotonicMs: Math.round(clock.nowMs()),
      wallMs: clock.wallMs(),
    };
    recent.add(transition);
    onTransition(transition);
    return transition;
  }
}

/** The event of the last transition of a life: as it should, or by a fault. */
export type LifeEnd = "stopped" | "failed";
