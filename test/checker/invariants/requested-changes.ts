/**
 * Checks that the membership changes only as operators requested, apart from the leader's automatic
 * changes. A removal that leaves no reachable quorum must be forced.
 */
import { configurationOf, majority } from "../../../src/machines/raft/context";
import type { RaftContext } from "../../../src/machines/raft/types";
import { type Configuration, membersOf, type NodeId } from "../../../src/model/types";
import type { ClusterObserver, SimulatedNode } from "../../../src/simulation/node/node";
import { REQUESTED_CHANGES_ONLY } from "../check-names";
import type { Run } from "../run";

export class WantedChanges {
  readonly #run: Run;
  /** When each running process last received a message from each peer. */
  readonly #lastMessageMs = new Map<SimulatedNode, Map<NodeId, number>>();

  constructor(run: Run) {
    this.#run = run;
  }

  readonly observer: ClusterObserver = {
    onBooted: (node) => this.#lastMessageMs.set(node, new Map()),
    onMet: (node, { nodeId }) => this.#recordMessage(node, nodeId),
    onReceiving: (node, { nodeId }) => this.#recordMessage(node, nodeId),
    onChanged: (node, after, before) => {
      if (!after.leadership || !before?.leadership) return;
      if (after.configurations.at(-1) === before.configurations.at(-1)) return;
      this.#checkMembers(configurationOf(after), configurationOf(before));
      this.#checkQuorum(node, after, before);
    },
  };

  #checkMembers(after: Configuration, before: Configuration): void {
    const { operators } = this.#run;
    const isIn = (configuration: Configuration, id: NodeId) =>
      membersOf(configuration).some((member) => member.id === id);
    const added = membersOf(after).find(({ id }) => !isIn(before, id));
    if (added && !operators.hasRequested("add", added.id)) this.#violate("adds", added.id);
    const gone = membersOf(before).find(({ id }) => !isIn(after, id));
    if (gone && !operators.hasRequested("remove", gone.id)) this.#violate("removes", gone.id);
    const promoted = before.learners.find(
      ({ id, stays }) => stays && after.voters.some((voter) => voter.id === id),
    );
    if (promoted && !operators.hasRequested("promote", promoted.id)) {
      this.#violate("promotes", promoted.id);
    }
  }

  #checkQuorum(node: SimulatedNode, after: RaftContext, before: RaftContext): void {
    const { cluster, operators, scenario } = this.#run;
    const { voters } = configurationOf(after);
    const isLeft = ({ id }: { readonly id: NodeId }) => voters.some((voter) => voter.id === id);
    const gone = configurationOf(before).voters.find((voter) => !isLeft(voter));
    if (gone === undefined || operators.isForced(gone.id)) return;
    const sinceMs = cluster.clock.nowMs - 2 * scenario.setup.timing.electionTimeoutMs;
    const heard = this.#lastMessageMs.get(node);
    const reached = voters.filter(({ id }) => id === node.id || (heard?.get(id) ?? -1) >= sinceMs);
    if (reached.length >= majority(voters.length)) return;
    const remaining = `${reached.length} of ${voters.length} voters are left`;
    cluster.violate(
      REQUESTED_CHANGES_ONLY,
      `leader ${node.id} removes ${gone.id}, and ${remaining}`,
    );
  }

  #recordMessage(node: SimulatedNode, peer: NodeId): void {
    this.#lastMessageMs.get(node)?.set(peer, this.#run.cluster.clock.nowMs);
  }

  #violate(verb: string, id: NodeId): never {
    return this.#run.cluster.violate(
      REQUESTED_CHANGES_ONLY,
      `a leader ${verb} node ${id} without a request`,
    );
  }
}
