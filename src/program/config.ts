/** How a node is started: flags and environment in, one frozen `Config` out. */

import type { AllowedOrigins } from "../api/http/origins";
import { formatAddress, type HostAndPort, parseHostAndPort } from "../base/addresses";
import type { Address, Member, NodeId } from "../model/types";
import {
  addEnvironment,
  badFlag,
  describeFlag,
  type Environment,
  type Flag,
  flag,
  optional,
  parseId,
  RECOVER_FLAGS,
  RECOVER_HELP,
  type RecoverCommand,
  readAddress,
  readFlags,
  readId,
  readReachable,
  readRecovery,
  readYes,
  toggle,
} from "./flags";
import { readTls, TLS_FLAGS, type TlsConfig } from "./tls-config";
import { readTuning, TUNING_FLAGS, type TuningConfig } from "./tuning-config";

export const LOG_LEVELS = ["debug", "info", "warn", "error"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

export interface Config extends TlsConfig, TuningConfig {
  readonly nodeId: NodeId;
  /** In the order of their ids; null where `--cluster` is absent. */
  readonly founders: readonly Member[] | null;
  readonly clusterToken: string;
  /** API addresses of members, for a node being added; null where `--join` is absent. */
  readonly join: readonly Address[] | null;
  /** Where HTTP and, unless null, etcd's API listen. Port 0 lets the system choose. */
  readonly api: HostAndPort;
  readonly etcd: HostAndPort | null;
  /** The API address that others are told; null for the one it listens at. */
  readonly advertiseApi: Address | null;
  /** Who may call besides the members' own pages and names. */
  readonly allowed: AllowedOrigins;
  /** Where the peer port listens; null where it is known from the first start, or the cluster. */
  readonly peer: HostAndPort | null;
  readonly dataDirectory: string;
  /** A backup to found a new cluster from, at the first start; null for an empty one. */
  readonly restoreFile: string | null;
  readonly logLevel: LogLevel;
  /** Whether this start turns accounts off. */
  readonly disablesAccounts: boolean;
  /** A file that is told who changes what; null for none. */
  readonly auditLog: string | null;
}

/** What a command line asks for. */
export type Invocation =
  | { readonly kind: "run"; readonly config: Config }
  | { readonly kind: "recover"; readonly command: RecoverCommand }
  | { readonly kind: "help"; readonly text: string }
  | { readonly kind: "version" };

export const API_DEFAULT = "127.0.0.1:8080";

/** Every flag of a node; its variable in the environment bears the same name. */
export const FLAGS: readonly Flag[] = [
  flag("id", "1 for a single node", "this node's id, a positive integer"),
  flag("cluster", "this node alone", "at the first start: every founding member as id=host:port"),
  flag("cluster-token", "balsa", "distinguishes two clusters that have the same addresses"),
  flag("join", "none", "instead of --cluster: API addresses of members, for a node being added"),
  flag("api", API_DEFAULT, "where the HTTP API listens"),
  flag("advertise-api", "--api", "the API address that other nodes and the dashboard use"),
  flag("etcd", "none", "where clients of etcd are served too, such as 127.0.0.1:2379"),
  flag("allowed-hosts", "none", "more host names that requests may use: name, .domain or *"),
  flag("allow-origin", "none", "origins of web pages that may call this node, or *"),
  flag("peer", "own address in --cluster", "where the peer port listens"),
  ...TLS_FLAGS,
  flag("data", "data/<id>", "data directory"),
  ...TUNING_FLAGS,
  flag("restore", "none", "at the first start: the backup that every founder starts from"),
  flag("log-level", "info", `lines on standard error: ${LOG_LEVELS.join(", ")}`),
  flag("disable-accounts", "no", "yes if the last administrator's token is lost: nobody needs one"),
  flag("audit-log", "none", "a file for a line about each change that clients ask for"),
];

/**
 * The variables that a node reads, and those of clients, which may share its environment. The last
 * are given to commands that run while a lock is held.
 */
export const VARIABLES: ReadonlySet<string> = new Set([
  ...FLAGS.map(({ environment }) => environment),
  ...["BALSA_ENDPOINTS", "BALSA_CA", "BALSA_CERT", "BALSA_KEY", "BALSA_TOKEN"],
  ...["BALSA_LOCK_KEY", "BALSA_LOCK_TOKEN"],
]);

/**
 * Completes the flags of `balsa serve`: where nothing says that there is another node, this one is
 * a cluster by itself. Its peer port is none of those of `balsa dev`.
 */
export function withSingleNode(
  args: readonly string[],
  environment: Environment,
): readonly string[] {
  const isGiven = (name: string) =>
    args.some((arg) => arg.split("=", 1)[0] === `--${name}`) ||
    Boolean(environment[`BALSA_${name.toUpperCase()}`]);
  if (["id", "cluster", "join"].some(isGiven)) return args;
  const data = isGiven("data") ? [] : ["--data", "data/single"];
  return [...args, "--id", "1", "--cluster", "1=127.0.0.1:9080", ...data];
}

/** Reads a command line without the program's name. **Errors**: `StartupError` `bad_flag`. */
export function readInvocation(args: readonly string[], environment: Environment): Invocation {
  const isRecovery = args[0] === "recover";
  const flags = isRecovery ? RECOVER_FLAGS : FLAGS;
  const given = readFlags(isRecovery ? args.slice(1) : args, flags);
  if (given.has("help")) return { kind: "help", text: isRecovery ? RECOVER_HELP : HELP };
  if (given.has("version")) return { kind: "version" };
  addEnvironment(given, flags, environment);
  if (isRecovery) return { kind: "recover", command: readRecovery(given) };
  return { kind: "run", config: Object.freeze(readConfig(given)) };
}

type Given = ReadonlyMap<string, string>;

/** The value of a flag that has a default. */
const textOf = (given: Given, name: string): string =>
  given.get(name) ?? FLAGS.find((known) => known.name === name)?.fallback ?? "";

function readConfig(given: Given): Config {
  const idText = given.get("id");
  if (idText === undefined) {
    throw badFlag("--id is missing: give this node's number, such as --id 1");
  }
  const id = readId(idText);
  const api = readAddress("--api", textOf(given, "api"));
  const advertiseApi = optional(given, "advertise-api", readReachable);
  return {
    nodeId: id,
    founders: readFounders(given.get("cluster"), id),
    clusterToken: textOf(given, "cluster-token"),
    join: readJoin(given, [formatAddress(api.host, api.port ?? 0), advertiseApi]),
    api,
    advertiseApi,
    etcd: optional(given, "etcd", readAddress),
    allowed: readAllowed(given),
    peer: optional(given, "peer", readAddress),
    ...readTls(given),
    dataDirectory: given.get("data") ?? `data/${id}`,
    ...readTuning(given),
    restoreFile: given.get("restore") ?? null,
    logLevel: readLogLevel(textOf(given, "log-level")),
    auditLog: given.get("audit-log") ?? null,
    disablesAccounts: readYes(given, "disable-accounts"),
  };
}

/** Whom to ask for the cluster; `own` are the addresses of this node's own API. */
function readJoin(given: Given, own: readonly (Address | null)[]): readonly Address[] | null {
  const text = given.get("join");
  if (text === undefined) return null;
  for (const name of ["cluster", "restore"]) {
    if (!given.has(name)) continue;
    throw badFlag(`--${name} founds a cluster and --join enters one: give one of them`);
  }
  const addresses = text.split(",").map((part) => readReachable("--join", part.trim()));
  for (const [at, address] of addresses.entries()) {
    if (own.includes(address)) {
      throw badFlag(`--join ${address} points to this node itself: name the API of a member`);
    }
    if (addresses.indexOf(address) < at) throw badFlag(`--join has the address ${address} twice`);
  }
  return addresses;
}

function readAllowed(given: Given): AllowedOrigins {
  const listOf = (name: string) =>
    given
      .get(name)
      ?.split(",")
      .flatMap((part) => part.trim() || []) ?? [];
  const hosts = listOf("allowed-hosts").map((text) => {
    const host = text.toLowerCase().replace(/\.$/, "");
    if (host === "*" || parseHostAndPort(host.replace(/^\./, ""))?.port === null) return host;
    throw badFlag(`--allowed-hosts ${text} is not a host name without a port, .domain or *`);
  });
  const origins = listOf("allow-origin").map((text) => {
    if (text === "*") return text;
    const url = URL.parse(text);
    const isBare = url?.pathname === "/" && !/[?#@]/.test(text);
    if (isBare && /^https?:$/.test(url.protocol)) return url.origin;
    throw badFlag(`--allow-origin ${text} is not an origin such as https://app.example.com, nor *`);
  });
  return { hosts, origins };
}

function readFounders(text: string | undefined, own: NodeId): readonly Member[] | null {
  if (text === undefined) return null;
  const founders = text.split(",").map(readFounder);
  for (const [at, { id, peerAddress }] of founders.entries()) {
    const before = founders.slice(0, at);
    if (before.some((other) => other.id === id)) throw badFlag(`--cluster has the id ${id} twice`);
    if (before.some((other) => other.peerAddress === peerAddress)) {
      throw badFlag(`--cluster has the address ${peerAddress} twice`);
    }
  }
  if (!founders.some(({ id }) => id === own)) {
    throw badFlag(`--cluster does not name this node's --id ${own}: add ${own}=host:port`);
  }
  return founders.toSorted((a, b) => a.id - b.id);
}

function readFounder(text: string): Member {
  const [idText = "", address, ...rest] = text.trim().split("=");
  const id = parseId(idText);
  if (id === null || address === undefined || rest.length > 0) {
    throw badFlag(`--cluster has ${JSON.stringify(text)} where id=host:port is expected`);
  }
  return { id, peerAddress: readReachable("--cluster", address), diskId: null };
}

function readLogLevel(text: string): LogLevel {
  const level = LOG_LEVELS.find((known) => known === text);
  if (level === undefined) throw badFlag(`--log-level ${text} is none of ${LOG_LEVELS.join(", ")}`);
  return level;
}

const HELP: string = [
  "Runs one node: a cluster by itself, or one of several.",
  "",
  "  balsa serve",
  '  balsa serve --id 1 --cluster "1=10.0.0.1:9080,2=10.0.0.2:9080,3=10.0.0.3:9080" \\',
  "              --api 0.0.0.0:8080 --advertise-api 10.0.0.1:8080",
  "  balsa recover --help    if a majority is lost for good",
  "",
  "Each flag, its variable in the environment, its meaning and its default:",
  "",
  ...[...FLAGS, toggle("help, -h", "show this"), toggle("version, -v", "show it")].map(
    describeFlag,
  ),
  "",
  "Several addresses, host names or origins are separated by commas. Durations: 150ms, 5s, 1h30m.",
].join("\n");
