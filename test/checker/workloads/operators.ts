/** Operators who change the membership and check the responses against the log. */
import { RequestError } from "../../../src/model/errors";
import {
  type Configuration,
  type MembershipChange,
  membersOf,
  type NodeId,
} from "../../../src/model/types";
import { trusted } from "../../../src/simulation/cluster/pending-request";
import type { ClusterObserver, SimulatedNode } from "../../../src/simulation/node/node";
import { MEMBERSHIP_RESPONSES } from "../check-names";
import { checkResponseTime } from "../liveness/response-time";
import type { Run } from "../run";

/** Timeouts of operators' requests. */
export const OPERATOR_TIMEOUTS_MS = [100, 500, 1000] as const;

type OperatorChange = Extract<MembershipChange, { kind: "add" | "remove" | "move" | "promote" }>;
type Request<Answer> = Parameters<typeof SimulatedNode.prototype.ask<Answer>>[1];

export class Operators {
  /** Number of requests by outcome: "ok" or the node's error. */
  readonly ends = new Map<string, number>();
  readonly #run: Run;
  readonly #requests = new Set<string>();
  /** Number of add requests per node. */
  readonly #wanted = new Map<NodeId, number>();
  /** Nodes whose only add request definitely failed. They must not appear in any log. */
  readonly #denied = new Set<NodeId>();

  constructor(run: Run) {
    this.#run = run;
  }

  /** Whether an operator ever requested this change. */
  hasRequested(kind: MembershipChange["kind"], id: NodeId): boolean {
    return this.#requests.has(`${kind} ${id}`);
  }

  /** Whether a node's removal was forced. */
  isForced(id: NodeId): boolean {
    return this.#requests.has(`force ${id}`);
  }

  readonly observer: ClusterObserver = {
    onAppended: (_, entries) => {
      for (const { configuration, index } of entries) {
        const named = configuration === null ? [] : membersOf(configuration);
        const denied = named.find(({ id }) => this.#denied.has(id));
        if (denied)
          this.#violate(`entry ${index} adds node ${denied.id}, although the request was rejected`);
      }
    },
  };

  change(node: SimulatedNode, change: OperatorChange, timeoutMs: number): void {
    this.#requests.add(`${change.kind} ${change.id}`);
    if (change.kind === "remove" && change.force) this.#requests.add(`force ${change.id}`);
    if (change.kind === "add") {
      this.#wanted.set(change.id, (this.#wanted.get(change.id) ?? 0) + 1);
      this.#denied.delete(change.id);
    }
    this.#send<{ readonly index: number; readonly isPending: boolean }>(
      node,
      timeoutMs,
      (actor, answer) =>
        actor.handle.execute({ kind: "changeMembers", change }, trusted(timeoutMs), answer),
      (end) => {
        if (end instanceof RequestError) this.#onFailed(change, end);
        else if (!end.isPending) this.#onDone(change, end.index);
      },
    );
  }

  handOver(node: SimulatedNode, to: NodeId | null, timeoutMs: number): void {
    this.#send<NodeId>(
      node,
      timeoutMs,
      (actor, answer) =>
        actor.handle.execute({ kind: "transferLeadership", to }, trusted(timeoutMs), answer),
      () => {},
    );
  }

  #send<Answer>(
    node: SimulatedNode,
    timeoutMs: number,
    request: Request<Answer | RequestError>,
    onEnd: (end: Answer | RequestError) => void,
  ): void {
    const { cluster } = this.#run;
    let isAnswered = false;
    node.ask<Answer | RequestError>(
      (end) => {
        isAnswered = true;
        this.#count(end);
        if (end !== "refused" && end !== "lost") onEnd(end as Answer | RequestError);
      },
      (actor, answer) => {
        checkResponseTime(cluster, { node, timeoutMs, isAnswered: () => isAnswered });
        request(actor, answer);
      },
    );
  }

  #onFailed(change: OperatorChange, { facts }: RequestError): void {
    const isOnly = change.kind === "add" && this.#wanted.get(change.id) === 1;
    if (isOnly && facts.outcome === "not_applied") this.#denied.add(change.id);
  }

  /** The global state records the current event's commits only afterwards. */
  #onDone(change: OperatorChange, index: number): void {
    const { cluster, globalState } = this.#run;
    cluster.clock.schedule(0, () => {
      const committed = globalState.configurations.find((entry) => entry.index === index);
      if (committed && isDone(change, committed.configuration)) return;
      this.#violate(`"${change.kind} ${change.id}" is reported at ${index} but was not applied`);
    });
  }

  #count(end: unknown): void {
    const isAnswer = typeof end !== "string" && !(end instanceof RequestError);
    const outcome = isAnswer ? "ok" : end instanceof RequestError ? end.facts.detail : `${end}`;
    this.ends.set(outcome, (this.ends.get(outcome) ?? 0) + 1);
  }

  #violate(detail: string): never {
    return this.#run.cluster.violate(MEMBERSHIP_RESPONSES, detail);
  }
}

function isDone(change: OperatorChange, configuration: Configuration): boolean {
  const { id } = change;
  const member = membersOf(configuration).find((other) => other.id === id);
  switch (change.kind) {
    case "add":
      return configuration.learners.some((learner) => learner.id === id);
    case "remove":
      return member === undefined;
    case "move":
      return member?.peerAddress === change.peerAddress;
    case "promote":
      return configuration.voters.some((voter) => voter.id === id);
  }
}
