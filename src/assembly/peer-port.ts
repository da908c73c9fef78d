/** Determines a node's peer listen address and the address that it advertises. */
import { listedAddresses } from "../actors/enrollment/listed-addresses";
import { recoveredConfigurations } from "../actors/raft/raft-input";
import type { HostAndPort } from "../base/addresses";
import { formatAddress, isWildcard, parseHostAndPort } from "../base/addresses";
import { hasBindings } from "../machines/raft/context";
import type { Naming } from "../model/enrollment";
import { StartupError } from "../model/errors";
import { type Address, type Member, membersOf, type NodeId } from "../model/types";
import type { Identity, PeerAddresses, Recovered } from "../store/ports";

/** The settings that determine the peer addresses. */
export interface PeerPortSettings {
  /** The value of `--peer`. */
  readonly peer: HostAndPort | null;
  /** The value of `--cluster`. */
  readonly founders: readonly Member[] | null;
  readonly naming: Naming | null;
  /** Names the data directory in errors. */
  readonly dataDirectory: string;
}

/** Returns the peer port for the first start. `configured` is its address in the membership. */
export const firstPeerPort = (
  { peer }: Pick<PeerPortSettings, "peer">,
  configured: Address,
): PeerAddresses => ({
  listen: peer === null ? configured : formatAddress(peer.host, peer.port ?? 0),
  configured,
});

const sortIds = (ids: Iterable<NodeId>) => [...ids].sort((a, b) => a - b);

/** Formats members in the syntax of `--cluster`. */
const clusterFlag = (members: readonly Member[]): string =>
  members
    .toSorted((a, b) => a.id - b.id)
    .map(({ id, peerAddress }) => `${id}=${peerAddress}`)
    .join(",");

/**
 * Returns the new addresses if `--cluster` differs from that of the first start, which means that
 * members have moved. Throws `wrong_cluster` unless the flag lists exactly the current members and
 * the cluster has had a leader. A cluster that never had one should be created again instead.
 */
export function givenAddresses(
  { dataDirectory, founders, naming }: PeerPortSettings,
  identity: Identity,
  recovered: Pick<Recovered, "entries" | "snapshot">,
): ReadonlyMap<NodeId, Address> {
  if (naming !== null) return listedAddresses(naming, identity, recovered);
  const first = clusterFlag(identity.founders.voters);
  if (founders === null || clusterFlag(founders) === first) return new Map();
  const configurations = recoveredConfigurations(identity, recovered);
  const { configuration } = configurations.at(-1) ?? configurations[0];
  const given = new Map(founders.map(({ id, peerAddress }) => [id, peerAddress]));
  const members = sortIds(membersOf(configuration).map(({ id }) => id)).join();
  const hasHadLeader = hasBindings(configuration);
  if (hasHadLeader && sortIds(given.keys()).join() === members) return given;
  const moved = hasHadLeader ? `; if its members have moved, list the nodes ${members}` : "";
  throw new StartupError(
    "wrong_cluster",
    `${dataDirectory} was founded with --cluster "${first}", not "${clusterFlag(founders)}": ` +
      `pass the original value, omit --cluster, or use another --data directory${moved}`,
  );
}

/**
 * Returns the first available of `--peer`, this node's address in `given`, the stored listen
 * address and its founding address. Throws `bad_flag` if there is none.
 */
export function listenAddress(
  { peer }: PeerPortSettings,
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
  throw new StartupError("bad_flag", `${what}: set it with --peer host:port`);
}

/** Whether `listen` differs from the node's earlier listen address. */
const hasMoved = (listen: Address, before: PeerAddresses): boolean =>
  before.listen !== null && (listen !== before.listen || before.configured === null);

/**
 * Returns the address to advertise, or null to keep the configured one. A node that has never moved
 * advertises nothing, because the operator may have configured a proxy or another host name.
 */
export function announcedAddress(listen: Address, before: PeerAddresses): Address | null {
  const { host, port } = parseHostAndPort(listen) ?? { host: "", port: null };
  if (port === null || port === 0 || isWildcard(host)) return null;
  return hasMoved(listen, before) ? listen : null;
}
