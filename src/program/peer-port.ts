/** Where a node's peer port listens, and where the others are told to find it. */
import { recoveredConfigurations } from "../actors/raft-input";
import { formatAddress, isWildcard, parseHostAndPort } from "../base/addresses";
import { hasBindings } from "../machines/raft/context";
import { StartupError } from "../model/errors";
import { type Address, type Member, membersOf, type NodeId } from "../model/types";
import type { FirstPeerPort, Identity, Recovered } from "../store/ports";
import type { Config } from "./config";

/** The peer port of a first start; `configured` is the address that the others know. */
export const firstPeerPort = ({ peer }: Config, configured: Address): FirstPeerPort => ({
  listen: peer === null ? configured : formatAddress(peer.host, peer.port ?? 0),
  configured,
});

const sorted = (ids: Iterable<NodeId>) => [...ids].sort((a, b) => a - b);

/** As `--cluster` writes it. */
const clusterFlag = (members: readonly Member[]): string =>
  members
    .toSorted((a, b) => a.id - b.id)
    .map(({ id, peerAddress }) => `${id}=${peerAddress}`)
    .join(",");

/**
 * The addresses in a `--cluster` that is not that of the first start: its members have moved. It
 * must name those in the log, and the cluster must have had a leader: one that never began is
 * founded anew instead. **Errors**: `StartupError` `wrong_cluster`.
 */
export function givenAddresses(
  { dataDirectory, founders }: Config,
  identity: Identity,
  recovered: Pick<Recovered, "entries" | "snapshot">,
): ReadonlyMap<NodeId, Address> {
  const first = clusterFlag(identity.founders.voters);
  if (founders === null || clusterFlag(founders) === first) return new Map();
  const configurations = recoveredConfigurations(identity, recovered);
  const { configuration } = configurations.at(-1) ?? configurations[0];
  const given = new Map(founders.map(({ id, peerAddress }) => [id, peerAddress]));
  const members = sorted(membersOf(configuration).map(({ id }) => id)).join();
  const hasBegun = hasBindings(configuration);
  if (hasBegun && sorted(given.keys()).join() === members) return given;
  const moved = hasBegun ? `; if its members have moved, name the nodes ${members}` : "";
  throw new StartupError(
    "wrong_cluster",
    `${dataDirectory} was founded with --cluster "${first}", not "${clusterFlag(founders)}": ` +
      `give that one, or none, or another --data directory${moved}`,
  );
}

/**
 * `--peer`, or where `given` says that this node is, or as at the first start, or as the founders
 * have it. **Errors**: `StartupError` `bad_flag` where nobody says.
 */
export function listenAddress(
  { peer }: Config,
  identity: Identity,
  given: ReadonlyMap<NodeId, Address>,
): Address {
  if (peer !== null) return formatAddress(peer.host, peer.port ?? 0);
  const now = given.get(identity.nodeId);
  if (now !== undefined) return now;
  const own = identity.founders.voters.find(({ id }) => id === identity.nodeId);
  const listen = identity.listen ?? own?.peerAddress;
  if (listen !== undefined) return listen;
  const what = `the peer address of node ${identity.nodeId} is unknown`;
  throw new StartupError("bad_flag", `${what}: give it with --peer host:port`);
}

/** Whether a node that listens at `listen` now has listened elsewhere before. */
const hasMoved = (listen: Address, before: FirstPeerPort): boolean =>
  before.listen !== null && (listen !== before.listen || before.configured === null);

/**
 * What a node that listens at `listen` tells the others; null where what they know still holds. One
 * that has never moved says nothing: an operator may have told them better, behind a proxy or by
 * another name.
 */
export function announcedAddress(listen: Address, before: FirstPeerPort): Address | null {
  const { host, port } = parseHostAndPort(listen) ?? { host: "", port: null };
  if (port === null || port === 0 || isWildcard(host)) return null;
  return hasMoved(listen, before) ? listen : null;
}
