/**
 * Aliases and hints for commands and options of etcdctl and redis-cli. A command with an exact
 * equivalent is an alias, and any other prints a hint.
 */
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import { UsageError } from "./exit-codes";

/** A table from rows whose first cell lists several names, separated by commas. */
const buildTable = (rows: Readonly<Record<string, string>>): ReadonlyMap<string, string> =>
  new Map(
    Object.entries(rows).flatMap(([names, text]) =>
      names.split(", ").map((name) => [name, text] as const),
    ),
  );

const ALIASES = buildTable({
  put: "set",
  "del, rm, unlink": "delete",
  ls: "list",
  incr: "increment",
  compaction: "compact",
  "move-leader": "transfer",
  member: "members",
  "members ls": "members list",
  "members rm": "members remove",
  leases: "lease",
  "lease list, lease ls": "lease",
  "lease keep-alive": "lease keep",
  "lease timetolive, lease ttl": "lease show",
  "snapshot save": "backup",
  "endpoint status": "status",
  version: "--version",
});

const EXPIRY = "balsa set <key> <value> --ttl 60s sets a key that expires";
const IF_ABSENT = "balsa set <key> <value> --if-revision 0 sets a key only if it is absent";

const COMMAND_HINTS = buildTable({
  "endpoint, health, ping, info":
    "balsa status shows the health of every node; for an exit code, request a node's /readyz",
  "members update": "balsa members move <id> <peer-address> changes the address of a member",
  "snapshot restore": "balsa restore <file> starts a node of a new cluster from a backup",
  "snapshot status": "balsa backup verify <file> checks a backup, and prints its revision",
  "save, bgsave": "every write is already durable; balsa backup <file> writes a backup",
  defrag: "nodes reclaim disk space by themselves; balsa snapshot does it now",
  "alarm, check": "balsa why explains what is wrong with a cluster",
  "user, role, acl":
    "balsa auth manages accounts and their rights, and balsa auth role their roles",
  exists: "balsa get <key> exits with 3 if the key is absent",
  "setex, psetex": EXPIRY,
  "expire, pexpire": "balsa touch <key> --ttl 60s gives a key a new TTL",
  "ttl, pttl": "balsa get <key> --json prints the remaining TTL as expires_in_ms",
  setnx: IF_ABSENT,
  "incrby, decr, decrby": "balsa increment <key> --by <integer> adds to a counter, or subtracts",
  "mget, mset, multi, exec": "balsa txn reads and writes several keys atomically",
  scan: "balsa list <prefix> --keys-only lists keys",
  "subscribe, psubscribe, monitor": "balsa watch <prefix> --prefix prints changes as they happen",
  "flushall, flushdb": "balsa delete <prefix> --prefix deletes all keys with a prefix",
});

const OPTION_HINTS = buildTable({
  "-w, --write-out": "--json prints JSON",
  "--rev": "get and list take --revision, watch takes --from",
  "--print-value-only, --raw": "balsa get <key> prints only the value",
  "--consistency": "get and list take --stale for a serializable read",
  "--cacert": "use --ca",
  "--command-timeout, --dial-timeout": "use --timeout",
  "--user, --password, --pass, -a": "set BALSA_TOKEN to a token or to name:password",
  "--host, --port, -p, -u": "use --endpoints host:port",
  "--peer-urls": "pass the peer address as an argument: balsa members add <id> <host:port>",
  "--cluster": "balsa status always shows all nodes",
  "--ex": EXPIRY,
  "--count-only": "balsa list <prefix> --count prints the number of keys",
  "--from-key, --order": "list takes --start, --end and --reverse",
  "--nx": IF_ABSENT,
});

/** Replaces the parser's guess at an unknown option with a hint, if there is one. */
export function withOptionHint(message: string): string {
  const [unknown, name = ""] = /^unknown option '(--[^'=]+|-\w)[^']*'/.exec(message) ?? [];
  const hint = OPTION_HINTS.get(name);
  return hint === undefined ? message : `${unknown}: ${hint}${message.endsWith("\n") ? "\n" : ""}`;
}

/** Replaces aliases in the arguments. Throws a `UsageError` for a command that has only a hint. */
export function resolveAliases(
  typed: readonly string[],
  program: CommandUnknownOpts,
): readonly string[] {
  const args = [...typed];
  const first = nextWord(args, 0, program);
  const word = args[first]?.toLowerCase();
  if (word === undefined || word.startsWith("-")) return args;
  const command = ALIASES.get(word) ?? word;
  const second = nextWord(args, first + 1, program);
  const pair = `${command} ${args[second]}`;
  const alias = ALIASES.get(pair);
  if (alias !== undefined)
    return args.toSpliced(second, 1).toSpliced(first, 1, ...alias.split(" "));
  const isKnown = program.commands.some((known) => known.name() === command);
  const hint = COMMAND_HINTS.get(pair) ?? (isKnown ? undefined : COMMAND_HINTS.get(command));
  if (hint !== undefined) {
    const name = COMMAND_HINTS.has(pair) ? `${word} ${args[second]}` : word;
    throw new UsageError(`unknown command '${name}': ${hint}`);
  }
  if (command === "keys") return asList(args, first, second);
  if (command === "set") assertNoRedisOption(args.slice(first + 1));
  return isKnown || ALIASES.has(word) ? args.with(first, command) : args;
}

/** The index of the first argument from `start` on that is not a global option or its value. */
function nextWord(args: readonly string[], start: number, program: CommandUnknownOpts): number {
  for (let index = start; ; index++) {
    const [name, value] = args[index]?.split("=") ?? [];
    const option = program.options.find(({ long }) => long !== undefined && long === name);
    if (option === undefined) return index;
    if (option.required && value === undefined) index++;
  }
}

/** Rewrites `keys 'user:*'` to `list --keys-only user:`. */
function asList(args: readonly string[], command: number, pattern: number): readonly string[] {
  const prefix = args[pattern]?.replace(/\*$/, "");
  if (/[*?[]/.test(prefix ?? "")) {
    throw new UsageError("keys matches only prefixes, as in 'user:*'; filter the rest with grep");
  }
  const rest = prefix === undefined ? args : args.with(pattern, prefix);
  return rest.toSpliced(command, 1, "list", "--keys-only");
}

/** Recognizes `set <key> <value> EX 60` and `set <key> <value> NX`. */
function assertNoRedisOption([key = "", value = "", option = ""]: readonly string[]): void {
  if (key.startsWith("-") || value.startsWith("-")) return;
  const hint = /^[ep]x$/i.test(option) ? EXPIRY : /^nx$/i.test(option) ? IF_ABSENT : null;
  if (hint !== null) throw new UsageError(`set has no argument ${option}: ${hint}`);
}
