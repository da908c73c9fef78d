import { configurationAt } from "../../../src/machines/raft/context";
import { clusterId, nodeId } from "../../../src/model/types";
import { inspect } from "../../support/inspect";
import { UNKNOWN_PEERS_REJECTED } from "../check-names";
import { type ActionKind, drawTarget, type Target } from "../scenario";

interface Params {
  readonly node: Target;
  readonly who: "ofAnotherCluster" | "removed" | "itself" | "ofAnotherProtocol";
}

/** A node from outside the cluster sends a handshake, which must be rejected. */
export const unknownPeer: ActionKind<Params> = {
  name: "unknownPeer",
  group: "fault",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    who: random.pick(["ofAnotherCluster", "removed", "itself", "ofAnotherProtocol"] as const),
  }),
  perform(run, { node, who }) {
    const target = run.target(node);
    const hello = run.cluster.network.helloOf(target.host);
    const before = inspect(target)?.context;
    if (hello === null || before === undefined) return;
    const member = { ...hello, nodeId: nodeId((target.id % run.cluster.nodes.length) + 1) };
    const { removed: gone } = configurationAt(before, before.commitIndex).configuration;
    const [removed = null] = gone;
    const outsiders = {
      ofAnotherCluster: { ...member, clusterId: clusterId("foreign") },
      removed: removed && { ...hello, nodeId: removed.id, diskId: removed.diskId ?? hello.diskId },
      itself: hello,
      ofAnotherProtocol: { ...member, protocolVersion: hello.protocolVersion + 1 },
    };
    const peer = outsiders[who];
    if (peer === null) return;
    const isAccepted = () =>
      run.cluster.violate(UNKNOWN_PEERS_REJECTED, `node ${target.id} accepts the peer "${who}"`);
    run.cluster.network.knock(target.host, peer, (refusal) => {
      if (refusal === null) isAccepted();
    });
    if (inspect(target)?.context !== before) isAccepted();
  },
};
