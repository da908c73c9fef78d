/**
 * One node: the Raft chart and everything it needs to live. Events come in from links, disk, timers
 * and clients; effects go out. Only this class changes the chart.
 */
import { type FatalError, StartupError } from "../model/errors";
import type { Hello, Refusal } from "../model/messages";
import type { LogIndex, NodeId } from "../model/types";
import { scaleLimits } from "./limits";
import { LocalNode } from "./local-node";
import type { NodeOptions, NodeSettings } from "./node-options";
import { NodeParts } from "./node-parts";
import type { RaftHost, Standing } from "./raft-host";
import { bytesBehindSnapshot, raftInput } from "./raft-input";
import { leaderSentence, noLeaderSentence, transferSentence } from "./status/phrases";
import { type Situation, situationOf } from "./status/situation";

export class NodeActor {
  readonly #options: NodeSettings;
  readonly #parts: NodeParts;
  /** For the API, which knows it as a `NodeHandle`. */
  readonly handle: LocalNode;
  /** For observers of the statechart. */
  readonly raft: RaftHost;
  /** Peers found and not lost since, for the log. */
  readonly #inTouch = new Set<NodeId>();
  #onSuccessor: () => void = () => {};
  #hasLeft = false;
  /** Which peer knows another process as this node, and why; null where none does. */
  #otherProcess: string | null = null;

  constructor({ recovered, watch, ...options }: NodeOptions) {
    this.#options = {
      ...options,
      limits: scaleLimits(options.limits, options.timing.electionTimeoutMs),
      watch: watch ?? null,
      committedAtStart: recovered.commitIndex,
      recoveredLogBytes: bytesBehindSnapshot(recovered),
    };
    this.#parts = new NodeParts(this.#options, {
      input: raftInput({ ...options, recovered }),
      onStanding: (after, before, cause) => this.#onStanding(after, before, cause),
      onFailure: (error) => this.#fail(error),
      onRemoved: () => this.#leave("its removal is committed"),
    });
    this.handle = new LocalNode(this.#options, this.#parts);
    this.raft = this.#parts.host;
  }

  get appliedIndex(): LogIndex {
    return this.#parts.applier.appliedIndex;
  }

  /** All that can be said of the node now; some microseconds' work. */
  situation(): Situation {
    return situationOf(this.#options, this.#parts, {
      unreadiness: this.handle.unreadiness(),
      isLeaving: this.handle.leaving,
      isStopping: this.handle.stopping,
    });
  }

  /** Takes part, listens and dials; done when it listens. Errors: `StartupError`. */
  start(): Promise<void> {
    const { applier, compaction, diskKeeper, gate, host, inbox, membership } = this.#parts;
    compaction.start();
    host.start();
    diskKeeper.start();
    this.#parts.upkeep.start();
    this.#parts.comparison.start();
    this.#parts.memoryCheck.start();
    applier.applyThrough(this.#options.committedAtStart);
    const started = this.#options.transport.start({
      hello: () => gate.hello(),
      judge: (hello) => gate.judge(hello),
      onMet: (hello) => this.#onMet(hello),
      onLost: (peer, reason) => this.#onLost(peer, reason),
      onUnheard: (peer) => this.#onUnheard(peer),
      onRefused: (peer, refusal) => this.#onRefused(peer, refusal),
      onFault: (address, fault) =>
        this.#options.logger("warn", "a link failed", { address, fault }),
      onMessage: (from, bytes) => inbox.onMessage(from, bytes),
    });
    membership.start();
    return started;
  }

  /** The log store reports: what `generation` wrote up to `lastIndex` is on disk. */
  onLogDurable(lastIndex: LogIndex, generation: number): void {
    this.#parts.host.step({ type: "log.durable", lastIndex, generation });
  }

  /** The log store reports that a data sync has begun; what comes back, that it has ended. */
  onLogSyncing(): () => void {
    return this.#parts.diskKeeper.syncs.began();
  }

  /** The log store reports that its disk is full but for the reserve. */
  onReserveSpent(): void {
    this.#parts.diskKeeper.look();
  }

  /**
   * Transfers leadership if this node leads, and keeps serving. Resolves when another node leads,
   * or when time is up.
   */
  handOver(): Promise<void> {
    this.handle.leave();
    const { clock, limits } = this.#options;
    if (this.#parts.host.role !== "Leader") return Promise.resolve();
    this.#parts.host.step({ type: "transfer.requested", to: null });
    // There is no node to transfer it to.
    if (this.#parts.host.isServing) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = clock.setTimeout(resolve, limits.handOverTimeoutMs);
      this.#onSuccessor = () => {
        clock.clearTimeout(timer);
        resolve();
      };
    });
  }

  /** Settles every caller, then closes links and store. */
  async stop(): Promise<void> {
    const { deadlines, host, diskKeeper } = this.#parts;
    if (this.handle.stopping) return;
    this.handle.close();
    diskKeeper.stop();
    host.stop();
    deadlines.stop();
    await this.#options.transport.stop();
    await new Promise<void>((resolve) => this.#options.log.close(resolve));
  }

  #onStanding(after: Standing, before: Standing, cause: string): void {
    this.#parts.view.onStanding(after);
    const isNewLeader = after.leaderId !== before.leaderId && after.leaderId !== null;
    const isOtherTransfer = after.transferTo !== before.transferTo;
    if (after.state !== before.state || isNewLeader || isOtherTransfer) {
      const { term } = after;
      this.#options.logger("info", this.#describeRole(after, before), { term, cause });
    }
    this.#parts.transfers.onStanding(after);
    if (after.leaderId !== null) {
      this.#parts.requests.onLeaderKnown(after.leaderId);
      this.#parts.membership.onLeaderKnown();
    }
    this.#onRouteChanged();
    if (after.leaderId !== null && after.state !== "leader") this.#onSuccessor();
  }

  #describeRole({ leaderId, state, term, transferTo }: Standing, before: Standing): string {
    const id = this.#options.identity.nodeId;
    if (state === "leader") {
      return transferTo === null ? leaderSentence(id, id, term) : transferSentence(transferTo);
    }
    if (state !== "follower") return noLeaderSentence(this.#parts.describeNoLeader());
    const now =
      leaderId === null ? "this node waits for a leader" : leaderSentence(leaderId, id, term);
    return before.state === "leader" ? `this node is no longer the leader; ${now}` : now;
  }

  #onMet(hello: Hello): void {
    const { diskId, incarnation, lastLogIndex, lastLogTerm, nodeId: peer, peerAddress } = hello;
    const { host, membership, upkeep, view } = this.#parts;
    view.onMet(hello);
    upkeep.onMet(peer, hello.levelMax);
    this.#parts.levelWaiters.onPeerMet();
    membership.onMet(hello);
    if (!this.#inTouch.has(peer)) this.#options.logger("info", `node ${peer} is reachable`);
    this.#inTouch.add(peer);
    this.#endIfCopied();
    const met = { diskId, incarnation, lastLogIndex, lastLogTerm, peerAddress };
    host.step({ type: "peer.met", peer, ...met });
    this.#onRouteChanged();
  }

  #onRouteChanged(): void {
    this.#parts.proposals.onRouteChanged();
    this.#parts.reads.onRouteChanged();
    this.#parts.changes.onRouteChanged();
  }

  #onUnheard(peer: NodeId): void {
    this.#parts.requests.onLinkLost(peer);
    this.#parts.membership.onUnheard(peer);
  }

  #onLost(peer: NodeId, reason: string): void {
    this.#options.logger("warn", `node ${peer} unreachable: ${reason}`);
    this.#inTouch.delete(peer);
    this.#parts.upkeep.onLost(peer);
    this.#parts.requests.onLinkLost(peer);
    this.#parts.host.step({ type: "peer.lost", peer });
  }

  /** A node that is refused for good stops, and says why in one line. */
  #onRefused(peer: NodeId, { code, detail }: Refusal): void {
    if (code === "removed") this.#leaveUnlessLed(peer);
    else if (code === "wiped") this.#fail(this.#wipedBy(peer));
    else this.#options.logger("warn", `node ${peer} refuses this node`, { code, detail });
    if (code !== "old_incarnation") return;
    this.#otherProcess = `node ${peer} says: ${detail}`;
    this.#endIfCopied();
  }

  /**
   * Ends a node that some peers accept while others know another process in its place: the votes of
   * both would count as those of one node. A process that no peer accepts does no harm. It keeps
   * running, because a restart would make it look newer than the other one.
   */
  #endIfCopied(): void {
    if (this.#otherProcess === null || this.#inTouch.size === 0) return;
    const { nodeId } = this.#options.identity;
    const message =
      `another process has run as node ${nodeId} on a copy of this data directory ` +
      `(${this.#otherProcess}). Neither knows what the other has promised: keep only the copy ` +
      "that the other nodes accept. If there is no other, because this one was set back to an " +
      "earlier state, do not start it again: remove the node and add a new one under a new id";
    this.#fail(new StartupError("copied", message));
  }

  /** A cluster that knows this id by another disk will not have this one. */
  #wipedBy(peer: NodeId): StartupError {
    const { nodeId } = this.#options.identity;
    const message =
      `node ${peer} knows node ${nodeId} by another disk: this data directory is new or was ` +
      `replaced, and the votes and acknowledgements of node ${nodeId} are forgotten with the old ` +
      "one. Put the original data directory back and start again, or remove the node and add a " +
      "new one under a new id";
    return new StartupError("wiped", message);
  }

  /**
   * A removed node hears no leader. One that still does was told wrongly, by a node that was
   * recovered alone while a majority runs, and must not stop for it. If its own leader says so, it
   * stops at once, so that clients need not wait for the lease to end.
   */
  #leaveUnlessLed(peer: NodeId): void {
    const { clock, timing } = this.#options;
    const { host } = this.#parts;
    const isLedByAnother = () => host.isLed && host.standing.leaderId !== peer;
    const leave = () => {
      if (!isLedByAnother()) this.#leave(`node ${peer} says so`);
    };
    if (isLedByAnother()) clock.setTimeout(leave, timing.electionTimeoutMs);
    else leave();
  }

  /** It is told once, however many say so. */
  #leave(why: string): void {
    if (this.#hasLeft) return;
    this.#hasLeft = true;
    const { nodeId } = this.#options.identity;
    this.#options.onRemoved(
      `node ${nodeId} was removed from the cluster (${why}): its data directory is of no use any ` +
        "more, and its id is never used again",
    );
  }

  #fail(error: FatalError | StartupError): void {
    this.#parts.host.stop();
    this.#options.onFailure(error);
  }
}
