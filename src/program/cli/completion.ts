/** Shell completion for keys, queues, jobs, leases and node IDs, which queries the cluster. */
import type { Client } from "../../client/index";
import { findQueues } from "../../client/overview/find-queues";
import { queueKey } from "../../model/queue/keys";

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
const TAKE_QUEUE =
  /^queue (add|list|show|jobs|dead|result|cancel|promote|retry|remove|pause|resume)$/;
const TAKE_JOB = /^queue (cancel|promote|result|retry|remove) ([^-]\S*)/;
const TAKE_NODE = /^(transfer|members (promote|move|remove)|dev (kill|start|isolate))$/;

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
  if (typed.startsWith("-")) return null;
  const found = await readNames(client, command, typed).catch(() => []);
  if (found === null) return null;
  const lines = found.filter((name) => SAFE.test(name) && name.startsWith(typed));
  return lines.map((name) => `${name}\n`).join("") + NO_FILES;
}

/** Returns the names that may follow `command`, or null if it takes none from the cluster. */
async function readNames(
  client: Client,
  command: string,
  typed: string,
): Promise<readonly string[] | null> {
  const options = { timeoutMs: TIMEOUT_MS };
  const readKeys = async (prefix: string): Promise<string[]> => {
    const { items } = await client.page({ ...options, prefix, keysOnly: true, limit: NAMES_MAX });
    return items.filter(({ key_encoding }) => key_encoding === undefined).map(({ key }) => key);
  };
  if (TAKE_KEY.test(command)) return readKeys(typed);
  if (TAKE_QUEUE.test(command)) {
    const range = { prefix: typed, limit: NAMES_MAX, countsOnly: true } as const;
    return (await findQueues(client, { ...options, ...range })).items.map(({ name }) => name);
  }
  const [, action, queue] = TAKE_JOB.exec(command) ?? [];
  if (queue !== undefined) {
    const isDead = action === "retry" || action === "remove";
    const folder = queueKey(queue, isDead ? "dead" : "jobs");
    return (await readKeys(folder + typed)).map((key) => key.slice(folder.length));
  }
  if (TAKE_LEASE.test(command)) {
    return (await client.leases.list(options)).items.map(({ lease }) => lease);
  }
  if (!TAKE_NODE.test(command)) return null;
  return (await client.status(options)).nodes.map(({ id }) => `${id}`);
}
