/** Numbers the distinct states of single nodes, and caches the transitions between them. */
import type { InquiryReply } from "../../../src/model/enrollment";
import { findDiskIds, NAMES, renumberDiskIds } from "./disk-ids";
import { interner, memoize } from "./memoize";
import {
  FAULTS,
  type Fault,
  isSurveying,
  type Node,
  replyOf,
  send,
  surveyEvent,
  withoutHistory,
  withoutReplies,
  withReplica,
} from "./node";
import type { Replica } from "./raft-stub";
import type { Step } from "./search";

/** Each search has its own, because a mutant changes the transitions. */
export class NodeStates {
  readonly all: NodeState[] = [];
  readonly intern = interner();

  readonly parse = memoize((text: string): NodeState => {
    const state = new NodeState(this, this.all.length, text);
    this.all.push(state);
    return state;
  });

  of(node: Node): NodeState {
    return this.parse(JSON.stringify(withoutHistory(node)));
  }
}

export class NodeState {
  readonly node: Node;
  readonly diskIds: number;
  readonly replica: Replica | null;
  readonly reply: InquiryReply;
  /** The indexes of the other nodes that have yet to reply to this node's survey. */
  readonly awaitedPeers: readonly number[];
  #ownSteps: readonly Step<NodeState>[] | undefined;

  constructor(
    private readonly states: NodeStates,
    readonly id: number,
    private readonly text: string,
  ) {
    const node: Node = JSON.parse(text);
    this.node = node;
    this.diskIds = findDiskIds(text);
    this.replica = states.intern(node.replica);
    this.reply = states.intern(replyOf(node));
    this.awaitedPeers = [...NAMES.keys()].filter(
      (peer) => isSurveying(node) && NAMES[peer] !== node.name && node.replies[peer] === null,
    );
  }

  readonly renumbered = memoize((inUse: number) =>
    this.states.parse(renumberDiskIds(this.text, inUse)),
  );

  readonly withReplica = memoize((replica: Replica | null) =>
    replica === this.replica ? this : this.states.of(withReplica(this.node, replica)),
  );

  readonly afterFault = memoize((fault: Fault): Step<NodeState> | null => {
    const next = FAULTS[fault](this.node);
    return next && { label: `${this.node.name} ${fault}`, to: this.states.of(next), isFault: true };
  });

  /** The sponsor's response is one of the `ownSteps`. */
  readonly afterRequest = memoize(
    (isCommitted: boolean): Step<NodeState> => ({
      label: `${this.node.name}'s request to enroll is ${isCommitted ? "committed" : "refused"}`,
      to: this.states.of({ ...this.node, request: null }),
    }),
  );

  readonly afterReply = memoize((peer: number) =>
    memoize((reply: InquiryReply): Step<NodeState> => {
      const label = `${NAMES[peer]} replies to ${this.node.name}: ${describeReply(reply)}`;
      const to = this.states.of({ ...this.node, replies: this.node.replies.with(peer, reply) });
      // It does not matter when a node acts on a survey that changes nothing.
      const idle = this.states.of(withoutReplies(this.node));
      const isFutile = to.awaitedPeers.length === 0 && to.ownSteps.every((one) => one.to === idle);
      return isFutile ? { label: `${label}, which changes nothing`, to: idle } : { label, to };
    }),
  );

  /** The steps that involve no other node. */
  get ownSteps(): readonly Step<NodeState>[] {
    this.#ownSteps ??= this.#findOwnSteps().filter(
      ({ to }, index, steps) => to !== this && steps.findIndex((one) => one.to === to) === index,
    );
    return this.#ownSteps;
  }

  #findOwnSteps(): Step<NodeState>[] {
    const { node, states } = this;
    if (node.awaits === null) return [];
    if (node.awaits === "enroll") {
      const isFault = node.request !== null;
      const failed = send(node, { type: "enrollment.failed", reason: "" });
      const committed = isFault ? [] : [send(node, { type: "enrollment.committed" })];
      const label = `${node.name} stops waiting for its sponsor`;
      return [failed, ...committed].map((next) => ({ label, to: states.of(next), isFault }));
    }
    // A node's reply to itself is the same throughout its survey, but it can be lost too.
    return [this.reply, null].map((own) => {
      const replies = node.replies.with(NAMES.indexOf(node.name), own);
      const to = states.of(send(node, surveyEvent({ ...node, replies })));
      const silent = NAMES.filter((_, peer) => replies[peer] === null).join(" and ");
      const action = silent === "" ? "completes its survey" : `gets no reply from ${silent}`;
      const label = `${node.name} ${action}, and ${describeOutcome(this, to)}`;
      return { label, to, isFault: silent !== "" };
    });
  }
}

function describeOutcome(before: NodeState, after: NodeState): string {
  if (after.node.awaits === "enroll") return "requests to enroll";
  if (after.reply === before.reply) return "waits";
  if (before.replica !== null && after.replica === null) return "sets its files aside";
  const isRenewed = after.node.machine.context.diskId !== before.node.machine.context.diskId;
  if (after.replica === null && isRenewed) return "draws a new disk ID";
  return `is now ${describeReply(after.reply)}`;
}

export function describeReply(reply: InquiryReply): string {
  switch (reply.kind) {
    case "empty":
      return `empty disk ${reply.diskId}${reply.pledge ? `, pledged to ${reply.pledge}` : ""}`;
    case "member":
      return `a member of ${reply.clusterId}${reply.hasLeader ? " with a leader" : ""}`;
    case "removed":
      return `a former member of ${reply.clusterId}`;
    case "failed":
      return `objecting (${reply.reason})`;
  }
}
