/** Relates `--name` and `--peers` to the members in a recovered log. */
import type { Naming } from "../../model/enrollment";
import { StartupError } from "../../model/errors";
import { type Address, membersOf, type NodeId } from "../../model/types";
import type { Identity, Recovered } from "../../store/ports";
import { recoveredConfigurations } from "../raft/raft-input";

/**
 * Returns the listed address of this node and of each named member, so that they find each other
 * even if all have moved. Throws `wrong_node` if the data belongs to a member with another name.
 */
export function listedAddresses(
  naming: Naming,
  identity: Identity,
  recovered: Pick<Recovered, "entries" | "snapshot">,
): ReadonlyMap<NodeId, Address> {
  const configurations = recoveredConfigurations(identity, recovered);
  const members = membersOf((configurations.at(-1) ?? configurations[0]).configuration);
  const recorded = members.find(({ id }) => id === identity.nodeId)?.name ?? naming.name;
  if (recorded !== naming.name) {
    throw new StartupError(
      "wrong_node",
      `the data directory belongs to ${recorded}, not to ${naming.name}: start with ` +
        `--name ${recorded} or use another --data directory`,
    );
  }
  const others = members.flatMap(({ id, name }) => {
    const listed = name !== naming.name && naming.peers.find((peer) => peer.name === name);
    return listed ? [[id, listed.address] as const] : [];
  });
  return new Map([...others, [identity.nodeId, naming.address]]);
}
