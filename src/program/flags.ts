/** Flags and their variables in the environment: how they are read, and those of `recover`. */
import { type ParseArgsConfig, parseArgs } from "node:util";
import { type HostAndPort, parseHostAndPort, readReachableAddress } from "../base/addresses";
import { StartupError } from "../model/errors";
import { type Address, type NodeId, nodeId } from "../model/types";

export interface Flag {
  readonly name: string;
  readonly meaning: string;
  /** The default, or what stands for it; null for a switch, which takes no value. */
  readonly fallback: string | null;
  /** Its variable, which bears the same name; empty where it has none. */
  readonly environment: string;
}

export const flag = (name: string, fallback: string, meaning: string): Flag => ({
  name,
  meaning,
  fallback,
  environment: `BALSA_${name.toUpperCase().replaceAll("-", "_")}`,
});

/** A flag that takes no value and has no variable. */
export const toggle = (name: string, meaning: string): Flag => ({
  name,
  meaning,
  fallback: null,
  environment: "",
});

/** One line of help. */
export const describeFlag = ({ environment, fallback, meaning, name }: Flag): string =>
  `  --${name.padEnd(20)}${environment.padEnd(28)}${meaning}${fallback ? ` (${fallback})` : ""}`;

/** The flags as they were given; a switch has an empty value. **Errors**: `bad_flag`. */
export function readFlags(args: readonly string[], flags: readonly Flag[]): Map<string, string> {
  const options: NonNullable<ParseArgsConfig["options"]> = {
    help: { type: "boolean", short: "h" },
    version: { type: "boolean", short: "v" },
  };
  for (const { fallback, name } of flags) {
    options[name] = { type: fallback === null ? "boolean" : "string" };
  }
  // Not strict, because each message is to say in one line how to correct the command.
  const { tokens } = parseArgs({ args: [...args], options, strict: false, tokens: true });
  const given = new Map<string, string>();
  for (const token of tokens) {
    if (token.kind !== "option")
      throw badFlag(`${JSON.stringify(args[token.index])} is not a flag`);
    const { inlineValue, name, rawName, value = "" } = token;
    const type = Object.hasOwn(options, name) ? options[name]?.type : undefined;
    if (type === undefined) throw badFlag(`there is no flag ${rawName}`);
    if (given.has(name)) throw badFlag(`${rawName} is given twice`);
    if (type === "boolean" && inlineValue) throw badFlag(`${rawName} takes no value`);
    if (type === "string" && value === "") throw badFlag(`${rawName} needs a value`);
    if (!inlineValue && value.startsWith("--")) {
      throw badFlag(`${rawName} needs a value, but ${value} follows`);
    }
    given.set(name, value);
  }
  return given;
}

export type Environment = Readonly<Record<string, string | undefined>>;

/** Adds what the environment says and the command line does not. */
export function addEnvironment(
  given: Map<string, string>,
  flags: readonly Flag[],
  environment: Environment,
): void {
  for (const { name, environment: variable } of flags) {
    // An empty variable is how a shell or a compose file says "none". `docker run --env-file` also
    // passes on the carriage returns of a file from Windows.
    const value = environment[variable]?.trim();
    if (!given.has(name) && value) given.set(name, value);
  }
}

/** What `read` makes of a flag; null where it is not given. */
export function optional<Value>(
  given: ReadonlyMap<string, string>,
  name: string,
  read: (name: string, text: string) => Value,
): Value | null {
  const text = given.get(name);
  return text === undefined ? null : read(`--${name}`, text);
}

/** A flag that is `yes` or, as where it is not given, `no`. **Errors**: `bad_flag`. */
export function readYes(given: ReadonlyMap<string, string>, name: string): boolean {
  const text = given.get(name) ?? "no";
  if (!/^(yes|no)$/.test(text)) throw badFlag(`--${name} ${text} is neither yes nor no`);
  return text === "yes";
}

/** `--id`. **Errors**: `bad_flag`. */
export function readId(text: string): NodeId {
  const id = parseId(text);
  if (id === null) throw badFlag(`--id ${text} is not a positive integer`);
  return id;
}

export function parseId(text: string): NodeId | null {
  const number = /^[1-9][0-9]*$/.test(text) ? Number(text) : Number.NaN;
  return Number.isSafeInteger(number) ? nodeId(number) : null;
}

/** **Errors**: `bad_flag`. */
export function readAddress(name: string, text: string): HostAndPort {
  const address = parseHostAndPort(text);
  if (address === null || address.port === null) {
    throw badFlag(`${name} ${text} is not host:port, such as 127.0.0.1:8080 or [::1]:8080`);
  }
  return address;
}

/** An address that others dial, in its one spelling. **Errors**: `bad_flag`. */
export function readReachable(name: string, text: string): Address {
  const read = readReachableAddress(text);
  if (typeof read === "string") throw badFlag(`${name} ${text} ${read}`);
  return read.address;
}

export const badFlag = (what: string): StartupError =>
  new StartupError("bad_flag", `${what}; --help lists the flags`);

/** What `recover` is told on the command line. */
export interface RecoverCommand {
  readonly dataDirectory: string;
  /** null: whose directory it is. */
  readonly nodeId: NodeId | null;
  /** Where the node is to be found from now on; null: where it was. */
  readonly peerAddress: Address | null;
  /** Without it, tells what would be done. */
  readonly isConfirmed: boolean;
  /** Although something speaks against it. */
  readonly isForced: boolean;
}

export const RECOVER_FLAGS: readonly Flag[] = [
  flag("data", "data/<id>", "data directory of the surviving node, which must be stopped"),
  flag("id", "as stored", "the node's id"),
  // Without a variable: where a node listens is not where others will find it after a repair.
  { ...flag("peer", "as it was", "its peer address from then on"), environment: "" },
  toggle("yes", "do it"),
  toggle("force", "do it even if entries of this node's log are missing"),
];

/** **Errors**: `StartupError` `bad_flag`. */
export function readRecovery(given: ReadonlyMap<string, string>): RecoverCommand {
  const id = given.get("id");
  const peer = given.get("peer");
  const dataDirectory = given.get("data") ?? (id && `data/${id}`);
  if (dataDirectory === undefined) {
    throw badFlag("--data is missing: name the directory of the node that survived");
  }
  return {
    dataDirectory,
    nodeId: id === undefined ? null : readId(id),
    peerAddress: peer === undefined ? null : readReachable("--peer", peer),
    isConfirmed: given.has("yes"),
    isForced: given.has("force"),
  };
}

export const RECOVER_HELP: string = [
  "Makes a surviving node the only voter of its cluster, when a majority is lost for good.",
  "Acknowledged writes may be lost. Without --yes it only says what it would do.",
  "",
  "  balsa recover --data data/1 --yes",
  "",
  ...RECOVER_FLAGS.map(describeFlag),
].join("\n");
