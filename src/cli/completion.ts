/** Shell completion for keys, leases and node IDs, which queries the cluster. */
import type { Client } from "../client/index";

/** The timeout of a completion query. */
const TIMEOUT_MS = 500;
const NAMES_MAX = 100;
/** Only these names are offered, because a shell would execute `$(…)` in a key. */
const SAFE = /^[\w./@+,-]+$/;
/** Directives that control whether the shell falls back to file names. */
const FILES = ":0\n";
const NO_FILES = ":4\n";

const TAKE_KEY = /^(set|put|history|(get|delete|del|rm|list|ls|watch)( --prefix)?)$/;
const TAKE_FILE = ["txn", "backup", "restore"];
const TAKE_LEASE = /^(lease (keep|revoke|show)|set .+ --lease)$/;
const TAKE_NODE = /^(transfer|members (promote|move|remove)|dev (kill|start))$/;

/**
 * Returns completions for the last of `words` in the format of the shell script. Returns null if
 * the static command and option completion applies.
 */
export async function completeFrom(
  client: Client,
  words: readonly string[],
): Promise<string | null> {
  const typed = words.at(-1) ?? "";
  const command = words.slice(0, -1).join(" ");
  if (!typed.startsWith("-") && TAKE_FILE.includes(command)) return FILES;
  const isKey = TAKE_KEY.test(command);
  const isLease = TAKE_LEASE.test(command);
  if (typed.startsWith("-") || !(isKey || isLease || TAKE_NODE.test(command))) return null;
  const options = { timeoutMs: TIMEOUT_MS };
  const names = isKey
    ? client
        .page({ ...options, prefix: typed, keysOnly: true, limit: NAMES_MAX })
        .then(({ items }) => items.filter(({ key_encoding }) => key_encoding === undefined))
        .then((items) => items.map(({ key }) => key))
    : isLease
      ? client.leases.list(options).then(({ items }) => items.map(({ lease }) => lease))
      : client.status(options).then(({ nodes }) => nodes.map(({ id }) => `${id}`));
  const found = await names.catch(() => []);
  const lines = found.filter((name) => SAFE.test(name) && name.startsWith(typed));
  return lines.map((name) => `${name}\n`).join("") + NO_FILES;
}
