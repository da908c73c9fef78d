/** Completes what only a cluster knows: its keys and the ids of its nodes. */
import type { Client } from "../client/index";

/** How long Tab may take. **Units**: ms. */
const TIMEOUT_MS = 500;
const NAMES_MAX = 100;
/** Shells expand what they are offered: `$(…)` in the name of a key would be run. */
const SAFE = /^[\w./@+,-]+$/;
/** Tell the shell's function whether to offer files where there is nothing else. */
const FILES = ":0\n";
const NO_FILES = ":4\n";

const TAKE_KEY = /^(set|put|history|(get|delete|del|rm|list|ls|watch)( --prefix)?)$/;
const TAKE_FILE = ["txn", "backup", "restore"];
const TAKE_LEASE = /^(lease (keep|revoke|show)|set .+ --lease)$/;
const TAKE_NODE = /^(transfer|members (promote|move|remove)|dev (kill|start))$/;

/**
 * What to offer for the last of `words`, as the shell's function reads it; null where the words of
 * the program itself complete it.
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
