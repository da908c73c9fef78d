/** What a node is made of, and how the parts are put together. */

import { configurationAt, configurationOf } from "../machines/raft/context";
import { termAt } from "../machines/raft/log-shape";
import { raftMachine } from "../machines/raft/raft.machine";
import type { RaftEffect } from "../machines/raft/types";
import type { NodeReport } from "../model/messages";
import { type ClusterId, isSameSnapshot, logIndex, type NodeId } from "../model/types";
import { Applier } from "./applier";
import { EffectRunner, Outbox } from "./effect-runner";
import { DiskKeeper } from "./health/disk-keeper";
import { MemoryCheck } from "./health/memory-check";
import { ReplicationLag } from "./health/replication-lag";
import { MARK_ENTRIES, StateComparison } from "./health/state-comparison";
import { ClusterTime } from "./leases/cluster-time";
import { LevelWaiters } from "./level-waiters";
import { Gate } from "./links/gate";
import { Inbox } from "./links/inbox";
import { ClusterView } from "./members/cluster-view";
import { MemberChanges } from "./members/member-changes";
import { Membership } from "./members/membership";
import { OperatorRights } from "./members/operator-rights";
import { type Reach, reachOf } from "./members/peer-reach";
import { Transfers } from "./members/transfers";
import type { NodeSettings } from "./node-options";
import { RaftHost, type RaftHostOptions } from "./raft-host";
import { CommitNotifier } from "./requests/commit-notifier";
import { Deadlines } from "./requests/deadlines";
import { PeerRequests } from "./requests/peer-requests";
import { Proposals } from "./requests/proposals";
import { Reads } from "./requests/reads";
import { RoundClock } from "./requests/round-clock";
import { Compaction } from "./snapshots/compaction";
import { SnapshotInstaller } from "./snapshots/snapshot-installer";
import { StateReader } from "./state-reader";
import { explainNoLeader } from "./status/no-leader";
import { nodeReport } from "./status/node-facts";
import { defaultHistory, Upkeep } from "./upkeep";
import { Watches } from "./watches/watches";

interface HostParts extends Pick<RaftHostOptions, "input" | "onStanding" | "onFailure"> {
  onRemoved(): void;
}

export class NodeParts {
  readonly deadlines: Deadlines;
  readonly rounds: RoundClock;
  readonly lag: ReplicationLag;
  readonly time: ClusterTime;
  readonly requests: PeerRequests;
  readonly applier: Applier;
  readonly view: ClusterView;
  readonly diskKeeper: DiskKeeper;
  readonly proposals: Proposals;
  readonly reads: Reads;
  readonly changes: MemberChanges;
  readonly transfers: Transfers;
  readonly upkeep: Upkeep;
  readonly watches: Watches;
  readonly comparison: StateComparison;
  readonly memoryCheck: MemoryCheck;
  readonly membership: Membership;
  readonly compaction: Compaction;
  readonly installer: SnapshotInstaller;
  readonly host: RaftHost;
  readonly gate: Gate;
  readonly inbox: Inbox;
  readonly commitNotifier: CommitNotifier;
  readonly reader: StateReader;
  readonly levelWaiters: LevelWaiters;
  readonly startedMs: number;
  readonly #options: NodeSettings;
  readonly #runner: EffectRunner;

  constructor(options: NodeSettings, hostParts: HostParts) {
    this.#options = options;
    const { clock, identity, startId } = options;
    this.startedMs = clock.nowMs();
    this.deadlines = new Deadlines(clock);
    this.rounds = new RoundClock(clock);
    this.time = new ClusterTime(clock, options.timing.electionTimeoutMs);
    this.lag = this.#makeLag();
    this.requests = new PeerRequests(startId, { ...options, deadlines: this.deadlines });
    this.applier = this.#makeApplier();
    this.view = this.#makeView();
    this.diskKeeper = new DiskKeeper({ ...options, host: () => this.host });
    this.proposals = this.#makeProposals();
    this.reads = this.#makeReads();
    const operators = new OperatorRights(options.projection, this);
    this.changes = this.#makeChanges(operators);
    this.transfers = this.#makeTransfers(operators);
    this.upkeep = this.#makeUpkeep();
    const { deadlines, reads, rounds, time, upkeep } = this;
    const { limits, projection } = options;
    this.commitNotifier = new CommitNotifier({
      clock,
      context: () => this.host.context,
      hasWaitingWrites: () => this.proposals.hasWaiting,
      send: (peer) => this.host.step({ type: "commitNotification.due", peer }),
    });
    const reader = new StateReader({ clock, limits, projection, reads, rounds, time });
    this.reader = reader;
    this.levelWaiters = new LevelWaiters({ clock, deadlines, projection, reader, upkeep });
    this.watches = new Watches({
      ...options,
      isLed: () => this.host.isLed,
      isLagging: () => this.lag.isLagging,
    });
    this.comparison = this.#makeComparison(hostParts);
    this.memoryCheck = new MemoryCheck({ ...options, onFailure: hostParts.onFailure });
    this.membership = this.#makeMembership(hostParts);
    this.compaction = this.#makeCompaction();
    this.installer = this.#makeInstaller();
    this.#runner = this.#makeRunner();
    this.host = this.#makeHost(hostParts);
    this.gate = new Gate(identity, options, {
      context: () => this.host.context,
      level: () => options.projection.level,
      clusterId: () => this.clusterId,
    });
    this.inbox = new Inbox({ ...options, ...this, ownReport: () => this.report() });
  }

  get clusterId(): ClusterId {
    return this.#options.projection.clusterId ?? this.#options.identity.clusterId;
  }

  /** Where a client's request must go now: here, to another node, or nowhere yet. */
  route(): "here" | NodeId | null {
    if (this.host.isServing) return "here";
    const { leaderId, state } = this.host.standing;
    return state === "leader" ? null : leaderId;
  }

  /** Why there is no leader, in words. */
  describeNoLeader(): string {
    const { context, standing } = this.host;
    const uptimeMs = this.#options.clock.nowMs() - this.startedMs;
    return explainNoLeader({ context, state: standing.state, peers: this.peers(), uptimeMs });
  }

  /** How the other members are reached. */
  peers(): readonly Reach[] {
    return reachOf(this, this.#options);
  }

  report(): NodeReport {
    return nodeReport(this.host, this.applier.appliedIndex);
  }

  #makeLag(): ReplicationLag {
    return new ReplicationLag({
      ...this.#options,
      electionTimeoutMs: this.#options.timing.electionTimeoutMs,
      appliedIndex: () => this.applier.appliedIndex,
      hasAppliedInCurrentTerm: () => {
        const { currentTerm, log } = this.host.context;
        return termAt(log, this.applier.appliedIndex) === currentTerm;
      },
    });
  }

  #makeApplier(): Applier {
    return new Applier({
      ...this.#options,
      onApplied: (entry, result) => {
        if (entry.index % MARK_ENTRIES === 0) this.comparison.noteState();
        if (result) this.proposals.onApplied(entry.index, entry.term, result);
        if (this.watches.count > 0) this.watches.onApplied();
      },
      onAdvanced: (appliedIndex) => {
        this.lag.onApplied();
        this.levelWaiters.onApplied();
        if (this.#options.projection.isRestoring) this.upkeep.finishRestoreSoon();
        else if (this.reads.underWay > 0) this.reads.onApplied(appliedIndex);
        if (!this.compaction.isTelling) this.compaction.onApplied();
      },
    });
  }

  #makeCompaction(): Compaction {
    const { identity, compaction: settings, snapshots } = this.#options;
    const { voters } = identity.founders;
    const place = voters.findIndex(({ id }) => id === identity.nodeId);
    // One that came later takes a turn among the founders.
    const rank = place >= 0 ? place : identity.nodeId % voters.length;
    // What is on its way to a peer is not removed under it.
    snapshots.isNeeded = (info) =>
      [...(this.host.context.leadership?.progress.values() ?? [])].some(
        ({ transfer }) => transfer !== null && isSameSnapshot(transfer.snapshot, info),
      );
    return new Compaction({
      ...this.#options,
      settings,
      phase: { rank, of: voters.length },
      configurationAt: (index) => configurationAt(this.host.context, index),
      onPublished: (snapshot, baseIndex) =>
        this.host.step({ type: "snapshot.published", snapshot, baseIndex }),
    });
  }

  #makeInstaller(): SnapshotInstaller {
    return new SnapshotInstaller({
      ...this.#options,
      step: (event) => this.host.step(event),
      onInstalled: (info, { state }) => {
        // Before anything seems to have been applied since the last snapshot.
        this.compaction.onInstalled(info, state);
        this.applier.adopt(state);
        this.watches.onReplaced();
        this.comparison.onInstalled();
        this.proposals.onInstalled(info.lastIndex);
      },
    });
  }

  #makeView(): ClusterView {
    const { etcdUrl = null, identity, timing } = this.#options;
    return new ClusterView({
      ...this.#shared(),
      clusterId: () => this.clusterId,
      etcdUrl,
      peerAddress: identity.configured,
      electionTimeoutMs: timing.electionTimeoutMs,
      requests: this.requests,
      leaderId: () => this.host.standing.leaderId,
      ownReport: () => this.report(),
      level: () => ({
        level: this.#options.projection.level,
        levelHeldBackBy: this.upkeep.heldBackBy(),
      }),
    });
  }

  #makeProposals(): Proposals {
    return new Proposals({
      ...this.#queueParts(),
      offer: (commands) => this.host.step({ type: "client.proposed", commands }),
      prepareForWrites: () => this.upkeep.prepareForWrites(),
      // Nearly always no disk is full.
      refuse: (command) =>
        this.host.context.fullDisks.size === 0 ? null : this.diskKeeper.refuse(command),
      isBatchUnderWay: () => this.host.context.commitIndex < this.host.context.log.lastIndex,
    });
  }

  #makeReads(): Reads {
    return new Reads({
      ...this.#queueParts(),
      // Reads wait for the end of a restore, which changes the revision.
      appliedIndex: () =>
        this.#options.projection.isRestoring ? logIndex(0) : this.applier.appliedIndex,
      requestReadIndex: (read) => this.host.step({ type: "client.readRequested", read }),
    });
  }

  #makeChanges(operators: OperatorRights): MemberChanges {
    return new MemberChanges({
      ...this.#queueParts(),
      operators,
      offer: (request, change) => {
        const reachable = this.view.reachable();
        this.host.step({ type: "member.changeRequested", request, change, reachable });
      },
      hasQuorum: () => {
        const { needed, reachable } = this.view.quorum();
        return reachable >= needed;
      },
    });
  }

  #makeTransfers(operators: OperatorRights): Transfers {
    return new Transfers({
      ...this.#queueParts(),
      operators,
      begin: (to) => {
        this.host.step({ type: "transfer.requested", to });
        return !this.host.isServing;
      },
    });
  }

  #makeUpkeep(): Upkeep {
    return new Upkeep({
      history: defaultHistory,
      ...this.#shared(),
      time: this.time,
      proposals: this.proposals,
      isServing: () => this.route() === "here",
      currentTerm: () => this.host.context.currentTerm,
      hasAppliedLog: () => this.applier.appliedIndex === this.host.context.log.lastIndex,
      append: (command) => this.host.step({ type: "client.proposed", commands: [command] }),
    });
  }

  #makeComparison({ onFailure }: HostParts): StateComparison {
    return new StateComparison({
      ...this.#shared(),
      requests: this.requests,
      canApply: (member, level) => this.upkeep.canApply(member, level),
      onFailure,
    });
  }

  #makeMembership({ onRemoved }: HostParts): Membership {
    return new Membership({
      ...this.#shared(),
      deadlines: this.deadlines,
      context: () => this.host.context,
      onRemoved,
    });
  }

  /** What several parts need beside the node's settings. */
  #shared() {
    return {
      ...this.#options,
      id: this.#options.identity.nodeId,
      configuration: () => configurationOf(this.host.context),
    };
  }

  /** What all queues of requests share. */
  #queueParts() {
    return {
      ...this.#shared(),
      deadlines: this.deadlines,
      requests: this.requests,
      route: () => this.route(),
      describeNoLeader: () => this.describeNoLeader(),
    };
  }

  #makeRunner(): EffectRunner {
    const { limits, transport } = this.#options;
    return new EffectRunner({
      ...this.#options,
      ...this,
      outbox: new Outbox(transport, limits),
      context: () => this.host.context,
      onHardStateDurable: (hardState) => this.host.step({ type: "hardState.durable", hardState }),
    });
  }

  #makeHost(parts: HostParts): RaftHost {
    const { clock, machine = raftMachine, watch } = this.#options;
    const carryOut = (effect: RaftEffect) => this.#runner.carryOut(effect);
    const onConfigurations = () => this.membership.onChanged();
    return new RaftHost({ ...parts, clock, machine, watch, carryOut, onConfigurations });
  }
}
