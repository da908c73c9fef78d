/**
 * A port beyond loopback needs TLS, and its clients need accounts. Each value of `--insecure`
 * waives one of these checks.
 *
 * The flags show whether a port has TLS, so that is checked before anything else. Only the cluster
 * knows whether authentication is on; see `node/startup-accounts.ts`.
 */
import type { StreamNetwork } from "../../actors/links/stream";
import { formatAddress, type HostAndPort, isLoopback, parseAddress } from "../../base/addresses";
import type { Naming } from "../../model/enrollment";
import { StartupError } from "../../model/errors";
import type { Member } from "../../model/types";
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

/** Parses `--insecure`. Throws `bad_flag`. */
export function readWaivers(given: ReadonlyMap<string, string>): readonly Waiver[] {
  const text = given.get(INSECURE_FLAG.name);
  return (text?.split(",") ?? []).map((part) => {
    const waiver = WAIVERS.find((known) => known === part.trim());
    if (waiver !== undefined) return waiver;
    throw badFlag(`--insecure ${text} must list some of ${WAIVERS.join(",")}`);
  });
}

/** The part of `Config` that decides who can reach a node. */
export interface ExposureConfig extends TlsConfig {
  readonly api: HostAndPort;
  readonly etcd: HostAndPort | null;
  readonly peer: HostAndPort | null;
  readonly naming: Naming | null;
  readonly founders: readonly Member[] | null;
  readonly initialAccounts: readonly InitialAccount[];
  readonly disablesAccounts: boolean;
  readonly hasCertsFolder: boolean;
  readonly waivers: readonly Waiver[];
}

type Ports = readonly (HostAndPort | null)[];

const findReachable = (ports: Ports): HostAndPort | null =>
  ports.find((port) => port !== null && !isLoopback(port.host)) ?? null;

/** Includes the other nodes, because this one sends them its data and its token. */
function listPeerPorts({ founders, naming, peer }: ExposureConfig): Ports {
  const listed = naming?.peers.map(({ address }) => address) ?? [];
  const founding = founders?.map(({ peerAddress }) => peerAddress) ?? [];
  return [peer, ...[...listed, ...founding].map(parseAddress)];
}

/** Returns the ports beyond loopback that accept plain text, by the waiver that they need. */
export function findPlainPorts(
  config: ExposureConfig,
  peerPorts: Ports = listPeerPorts(config),
): ReadonlyMap<Waiver, HostAndPort> {
  const { acceptsPlain, api, apiCertificate, etcd, peerCertificate } = config;
  // `--accept-plain` does not apply to the etcd port.
  const client = findReachable(apiCertificate === null ? [api, etcd] : acceptsPlain ? [api] : []);
  const peer = findReachable(peerCertificate === null || acceptsPlain ? peerPorts : []);
  const plain = new Map<Waiver, HostAndPort>();
  if (client !== null) plain.set("plain-clients", client);
  if (peer !== null) plain.set("plain-peers", peer);
  return plain;
}

/** Whether other machines reach a client port, and need no client certificate for it. */
export function admitsAnyone({ acceptsPlain, api, apiCertificate, etcd }: ExposureConfig): boolean {
  const needsCertificate = Boolean(apiCertificate?.ca) && !acceptsPlain;
  return findReachable([api, etcd]) !== null && !needsCertificate;
}

/**
 * Whether the node runs only while authentication is on. `--certs` and a password file ask for that
 * on loopback too, where a proxy can expose the port.
 */
export const needsAccounts = (config: ExposureConfig): boolean =>
  !config.waivers.includes("no-accounts") &&
  (config.hasCertsFolder || config.initialAccounts.length > 0 || admitsAnyone(config));

/**
 * The token with which a node that has no data joins its cluster. The administrator's password
 * stands in for `BALSA_TOKEN` only if no other machine can read it on the way.
 */
export function readJoinToken(config: ExposureConfig): string | undefined {
  const [admin] = findPlainPorts(config).has("plain-peers") ? [] : config.initialAccounts;
  return process.env.BALSA_TOKEN || (admin && `${admin.name}:${admin.password}`);
}

/** Throws `bad_flag`, with everything that the flags lack. */
export function assertProtected(config: ExposureConfig, peerPorts?: Ports): void {
  assertMayDisableAccounts(config);
  const missing = [...findPlainPorts(config, peerPorts)].filter(
    ([waiver]) => !config.waivers.includes(waiver),
  );
  if (missing.length === 0) return;
  const ports = missing.map(([waiver, { host, port }]) => {
    const risk = waiver === "plain-peers" ? " (a peer needs no account)" : "";
    return formatAddress(host, port ?? 0) + risk;
  });
  const secure = config.acceptsPlain ? "remove --accept-plain" : "set --certs (see balsa certs -h)";
  const waive = adviseWaivers(config, ...missing.map(([waiver]) => waiver));
  const mayBeOff = needsAccounts(config) && config.initialAccounts.length === 0;
  throw new StartupError(
    "bad_flag",
    `other machines would connect without TLS on ${ports.join(" and ")}: ${secure} ${waive}` +
      (mayBeOff ? ",no-accounts (omit no-accounts if authentication is on)" : ""),
  );
}

/** `--disable-accounts` applies to the whole cluster, so the other nodes' addresses count too. */
function assertMayDisableAccounts(config: ExposureConfig): void {
  if (!config.disablesAccounts || config.waivers.includes("no-accounts")) return;
  const ports = [config.api, config.etcd, ...listPeerPorts(config)];
  if (!needsAccounts(config) && findReachable(ports) === null) return;
  throw new StartupError(
    "bad_flag",
    "--disable-accounts would open the cluster to everyone: replace a lost password with " +
      `balsa auth reset ${adviseWaivers(config, "no-accounts")}`,
  );
}

/** The error of a node that needs accounts, in a cluster that has authentication off. */
export const authenticationIsOff = (config: ExposureConfig): StartupError =>
  new StartupError(
    "bad_flag",
    "authentication is off, so everyone could change all data: turn it on (balsa auth enable on " +
      "a running node, or balsa auth reset on this one; a new cluster takes " +
      `--admin-password-file) ${adviseWaivers(config, "no-accounts")}`,
  );

const adviseWaivers = ({ waivers }: ExposureConfig, ...more: readonly Waiver[]): string =>
  `or, if you trust the network, set --insecure (${INSECURE_FLAG.environment}) to ` +
  [...waivers, ...more].join();

/** The peer address can also come from the data directory, so it is checked when the port opens. */
export const withProtectedPort = (
  config: ExposureConfig,
  network: StreamNetwork,
): StreamNetwork => ({
  ...network,
  listen(address, accept) {
    assertProtected(config, [parseAddress(address)]);
    return network.listen(address, accept);
  },
});
