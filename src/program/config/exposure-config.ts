/**
 * A port that other machines can reach needs TLS, and its clients need accounts. Each value of
 * `--insecure` waives one of these checks.
 */
import type { StreamNetwork } from "../../actors/links/stream";
import { formatAddress, type HostAndPort, isLoopback, parseAddress } from "../../base/addresses";
import type { Naming } from "../../model/enrollment";
import { StartupError } from "../../model/errors";
import type { Address, Member, NodeId } from "../../model/types";
import { badFlag, type Flag, flag } from "./flags";
import type { InitialAccount } from "./initial-accounts";
import type { TlsConfig } from "./tls-config";

const WAIVERS = ["plain-clients", "plain-peers", "no-accounts"] as const;
export type Waiver = (typeof WAIVERS)[number];

export const INSECURE_FLAG: Flag = flag(
  "insecure",
  "none",
  `what to allow beyond loopback: ${WAIVERS.join(", ")}`,
  "Separate them with commas. See [Private networks](../operations/security.md#private-networks).",
);

/** Throws `bad_flag`. */
export function readWaivers(text: string | undefined): readonly Waiver[] {
  return (text?.split(",") ?? []).map((part) => {
    const waiver = WAIVERS.find((known) => known === part.trim());
    if (waiver !== undefined) return waiver;
    throw badFlag(`--insecure ${text} must list some of ${WAIVERS.join(",")}`);
  });
}

/** The part of `Config` that decides who can reach a node. */
interface Settings extends TlsConfig {
  readonly api: HostAndPort;
  readonly etcd: HostAndPort | null;
  readonly peer: HostAndPort | null;
  readonly nodeId?: NodeId;
  readonly naming: Naming | null;
  readonly founders: readonly Member[] | null;
  readonly join: readonly Address[] | null;
  readonly initialAccounts: readonly InitialAccount[];
  readonly disablesAccounts: boolean;
  readonly waivers: readonly Waiver[];
}

const findReachable = (addresses: readonly (HostAndPort | null)[]) =>
  addresses.find((at) => at !== null && !isLoopback(at.host)) ?? null;

/** Whether the node runs only while authentication is on. A proxy can expose a loopback port. */
export const needsAccounts = (config: Settings): boolean =>
  !config.waivers.includes("no-accounts") &&
  (config.initialAccounts.length > 0 ||
    (findReachable([config.api, config.etcd]) !== null && !config.apiCertificate?.ca));

/** The peer address as far as the flags tell it. `--join` sends the token to its addresses. */
function listPeerAddresses({ founders, join, naming, nodeId, peer }: Settings) {
  const own = naming?.address ?? founders?.find(({ id }) => id === nodeId)?.peerAddress;
  return [peer ?? (own ? parseAddress(own) : null), ...(join ?? []).map(parseAddress)];
}

/** Throws `bad_flag`, with all that the flags lack. */
export function assertProtected(config: Settings, peers = listPeerAddresses(config)): void {
  const { apiCertificate, initialAccounts, peerCertificate, waivers } = config;
  const [client, peer] = [findReachable([config.api, config.etcd]), findReachable(peers)];
  const mayDisable = waivers.includes("no-accounts") || !(needsAccounts(config) || client || peer);
  if (config.disablesAccounts && !mayDisable) {
    throw badFlag("--disable-accounts would open the cluster to everyone: use --reset-admin yes");
  }
  const plain = new Map<Waiver, HostAndPort>();
  if (client && !apiCertificate) plain.set("plain-clients", client);
  if (peer && !peerCertificate) plain.set("plain-peers", peer);
  for (const waiver of waivers) plain.delete(waiver);
  if (plain.size === 0) return;
  const ports = [...plain].map(([waiver, { host, port }]) => {
    const risk = waiver === "plain-peers" ? " (a peer needs no account)" : "";
    return formatAddress(host, port ?? 0) + risk;
  });
  const mayBeOff = needsAccounts(config) && initialAccounts.length === 0;
  throw new StartupError(
    "bad_flag",
    `other machines would connect without TLS on ${ports.join(" and ")}: set --certs (see balsa ` +
      `certs --help) or, if you trust the network, ${withWaivers(config, ...plain.keys())}` +
      (mayBeOff ? ",no-accounts (omit no-accounts if authentication is on)" : ""),
  );
}

const withWaivers = ({ waivers }: Settings, ...more: readonly Waiver[]): string =>
  `set --insecure (${INSECURE_FLAG.environment}) to ${[...waivers, ...more]}`;

/** The error of a node that needs accounts, in a cluster that has authentication off. */
export function authenticationIsOff(config: Settings): StartupError {
  const flag = config.initialAccounts.length > 0 ? "--reset-admin yes" : "--admin-password-file";
  return new StartupError(
    "bad_flag",
    "authentication is off, so everyone could change all data: turn it on (balsa auth enable, or " +
      `${flag} on every node) or, if you trust the network, ${withWaivers(config, "no-accounts")}`,
  );
}

/** The peer address can also come from the data directory, so it is checked when the port opens. */
export const withProtectedPort = (config: Settings, network: StreamNetwork): StreamNetwork => ({
  ...network,
  listen(address, accept) {
    assertProtected(config, [parseAddress(address)]);
    return network.listen(address, accept);
  },
});
