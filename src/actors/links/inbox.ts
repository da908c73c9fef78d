/** Takes what arrives on the links: Raft's messages go to the machine, requests to their queues. */
import { decodeCommand } from "../../codec/commands";
import { decodePeerMessage, encodePeerMessage } from "../../codec/messages";
import { isFromMember, isUntrusted, type Sender } from "../../machines/raft/context";
import type { RaftContext } from "../../machines/raft/types";
import type { ChangeAnswer } from "../../model/cluster-status";
import type { CommandResult } from "../../model/command";
import { RequestError } from "../../model/errors";
import type {
  AppendEntries,
  Hello,
  PeerAnswer,
  PeerMessage,
  PeerRequest,
  RaftMessage,
} from "../../model/messages";
import type { NodeId } from "../../model/types";
import type { LogStore } from "../../store/ports";
import type { Applier } from "../applier";
import type { Clock } from "../clock";
import type { ReplicationLag } from "../health/replication-lag";
import type { StateComparison } from "../health/state-comparison";
import type { ClusterTime } from "../leases/cluster-time";
import type { ClusterView } from "../members/cluster-view";
import type { MemberChanges } from "../members/member-changes";
import type { Transfers } from "../members/transfers";
import type { RaftHost } from "../raft-host";
import type { CommitNotifier } from "../requests/commit-notifier";
import type { PeerRequests } from "../requests/peer-requests";
import type { Proposals } from "../requests/proposals";
import type { Reads } from "../requests/reads";
import type { QueuedRequest } from "../requests/request-queue";
import type { RoundClock } from "../requests/round-clock";
import type { Gate } from "./gate";
import type { Transport } from "./transport";

export interface InboxOptions {
  readonly applier: Applier;
  readonly changes: MemberChanges;
  readonly commitNotifier: CommitNotifier;
  readonly comparison: StateComparison;
  readonly clock: Clock;
  readonly transfers: Transfers;
  readonly gate: Gate;
  readonly host: RaftHost;
  readonly lag: ReplicationLag;
  readonly log: LogStore;
  readonly proposals: Proposals;
  readonly reads: Reads;
  readonly requests: PeerRequests;
  readonly rounds: RoundClock;
  readonly time: ClusterTime;
  readonly transport: Transport;
  readonly view: ClusterView;
}

type OfRaft = Extract<PeerMessage, { readonly kind: "raft" }>;

export class Inbox {
  readonly #options: InboxOptions;

  constructor(options: InboxOptions) {
    this.#options = options;
  }

  /** Errors: `MalformedError`; the link that carried such bytes is closed for it. */
  onMessage(from: Hello, bytes: Uint8Array): void {
    const { clock, gate, host, requests, transport, view } = this.#options;
    const peerMessage = decodePeerMessage(bytes);
    const sender = { from: from.nodeId, incarnation: from.incarnation, diskId: from.diskId };
    // It may have greeted us before we learnt which disk the cluster knows it by.
    const refusal = isFromMember(host.context, sender) ? null : gate.judgeDisk(from);
    if (refusal !== null) {
      transport.disconnect(from.nodeId, refusal.detail);
      return;
    }
    view.heardMs.set(from.nodeId, clock.nowMs());
    if (peerMessage.kind === "request") this.#onRequest(from.nodeId, peerMessage);
    else if (peerMessage.kind === "raft") this.#onRaftMessage(sender, peerMessage);
    else requests.onAnswer(from.nodeId, peerMessage.id, peerMessage.answer);
  }

  /** A peer says with every message whether its disk has room. Called when that has changed. */
  #noteRoom(sender: Sender, hasRoom: boolean): void {
    const { host } = this.#options;
    // The machine ignores messages of such a sender, so what it says of its disk is ignored, too.
    if (isUntrusted(host.context, sender)) return;
    host.step({ type: hasRoom ? "disk.freed" : "disk.filled", node: sender.from });
  }

  #onRaftMessage(sender: Sender, { hasRoom, message: arrived }: OfRaft): void {
    const { applier, host, lag, log, rounds, time } = this.#options;
    if (hasRoom === host.context.fullDisks.has(sender.from)) this.#noteRoom(sender, hasRoom);
    const message = log.isFull ? withoutEntries(arrived) : arrived;
    const before = host.context;
    host.step({ ...sender, type: "received", message });
    if (message.type !== "AppendEntries" || host.standing.leaderId !== sender.from) return;
    // Taken from every message, not only the first of a round: should this node lead next, its time
    // continues from this leader's.
    if (message.term === host.context.currentTerm) {
      time.onTold(message.timeMs ?? 0);
      lag.onLeaderCommit(message.leaderCommit);
    }
    if (message.confirmedAgeMs === null || !isFirstOfRound(before, message)) return;
    // The machine may have ignored the message, such as one from before the leader's restart.
    if (host.context.leaderRound !== message.round) return;
    rounds.onTold(message.confirmedAgeMs, message.leaderCommit, applier.appliedIndex);
  }

  #onRequest(
    from: NodeId,
    { id, request, timeoutMs }: { id: number; request: PeerRequest; timeoutMs: number },
  ): void {
    const { changes, comparison, proposals, reads, transfers, view } = this.#options;
    const answer = (given: PeerAnswer) => this.#answer(from, id, given);
    const forwarded = <Result>(
      toAnswer: (result: Result) => PeerAnswer,
    ): QueuedRequest<Result> => ({
      origin: "peer",
      timeoutMs,
      settle: (end) => answer(end instanceof RequestError ? failed(end) : toAnswer(end)),
    });
    switch (request.type) {
      case "propose": {
        // What cannot be read must not reach the log: applying it would stop every node.
        decodeCommand(request.command);
        // Copied, because it is kept until it is decided and would keep the whole chunk it came in.
        const command = request.command.slice();
        const caller = forwarded<CommandResult>((result) => {
          // The follower may have to apply the entry before it can respond to its client.
          this.#options.commitNotifier.notify(from);
          return { type: "proposed", result };
        });
        proposals.submit({ ...caller, command, isRepeatable: false });
        break;
      }
      case "readIndex":
        reads.submit(forwarded((index) => ({ type: "readIndex", index })));
        break;
      case "report":
        answer({ type: "report", report: view.ownReport() });
        break;
      case "stateMarks":
        answer({ type: "stateMarks", marks: comparison.marks() });
        break;
      case "changeMembers": {
        const caller = forwarded<ChangeAnswer>((done) => ({ type: "membersChanged", ...done }));
        changes.submit({ ...caller, change: request.change, account: request.account });
        break;
      }
      case "transfer": {
        const caller = forwarded<NodeId>((leaderId) => ({ type: "transferred", leaderId }));
        transfers.submit({ ...caller, to: request.to, account: request.account });
        break;
      }
    }
  }

  #answer(to: NodeId, id: number, answer: PeerAnswer): void {
    this.#options.transport.send(to, encodePeerMessage({ kind: "answer", id, answer }));
  }
}

/**
 * A full disk takes no entries: Raft sends them again until there is room. What is left is a
 * heartbeat like any other, so that the node still knows who leads, and brings its clients there.
 */
const withoutEntries = (message: RaftMessage): RaftMessage =>
  message.type === "AppendEntries" ? { ...message, entries: [] } : message;

/** A late or repeated message would make the copy seem fresher than it is. */
const isFirstOfRound = (
  { currentTerm, leaderRound }: RaftContext,
  { round, term }: AppendEntries,
) => term > currentTerm || (term === currentTerm && round > leaderRound);

const failed = (error: RequestError): PeerAnswer => ({
  type: "failed",
  code: error.code,
  facts: error.facts,
});
