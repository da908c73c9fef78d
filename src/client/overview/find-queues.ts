/**
 * Finds the queues in a store. A queue is not registered anywhere and can have any name, so this
 * searches the keys, and recognizes a queue by the key of one job or worker.
 *
 * A search has a budget of keys to read, and a small store is simply read in full. A larger one is
 * split into branches by prefix, which share the budget. With about 30,000 keys left:
 *
 *     branch              keys         weight    share     action
 *     all                 1,000,500    1         30,000    split into `m` and `u`
 *     m (mail/…)          500          2         15,000    read in full, which finds `mail`
 *     u (users/…)         1,000,000    2         15,000    split into `users/0` to `users/9`
 *     users/0             100,000      20        1,500     split again
 *
 * Branches with a low weight come first, so a million similar keys get no more attention than the
 * few beside them. The backlogs of known queues are skipped.
 */
import { utf8Length } from "../../base/bytes";
import { QUEUE_FOLDERS } from "../../model/queue-exchange";
import { accessToRights, mayRead, type Rights, readablePrefixes } from "../admin/own-rights";
import type { PageOptions } from "../arguments/options";
import type { Client } from "../client";
import type { CallOptions } from "../http/call";
import { FOLDER } from "../keys/queue-keys";
import type { ListedKey } from "../model/responses";
import type { ListPage } from "../model/results";
import { QUEUE_NAME_BYTES_MAX } from "../queue/options";
import { isStateOf, type QueueStore, type StateFolder } from "../queue/store";
import { isWorkerKey } from "./queue-status";

/** The default budget: how many keys a search reads. */
export const SEARCHED_KEYS_MAX = 30_000;
/** The budget grows by this many keys for each of the first `FUNDED_QUEUES_MAX` queues found. */
const KEYS_PER_QUEUE = 1_000;
const FUNDED_QUEUES_MAX = 100;
/** A request counts as at least this many keys, which bounds the number of requests. */
const KEYS_PER_REQUEST_MIN = 20;
const SAMPLE_KEYS = 100;
/** How many keys of one folder and page are read to check whether a queue wrote them. */
const CHECKS_MAX = 3;
/** No key of a queue has this many characters. A bound is cut here, so that it fits in a URL. */
const KEY_LENGTH_MAX = 1_000;

export interface FindOptions extends CallOptions {
  /** Finds only the queues whose names have this prefix. */
  readonly prefix: string;
  /** The budget. With infinity, every key is read. Default: `SEARCHED_KEYS_MAX`. */
  readonly keysMax?: number | undefined;
}

export interface FoundQueues {
  readonly names: readonly string[];
  /** False if the search has used up its budget, so that a queue may be missing. */
  readonly isComplete: boolean;
}

/** Returns the queues that have jobs, workers or a pause, and that the account may read. */
export async function findQueues(client: Client, options: FindOptions): Promise<FoundQueues> {
  const { keysMax = SEARCHED_KEYS_MAX, prefix, ...bounds } = options;
  const own = accessToRights(await client.accounts.own(bounds));
  // The ranges of roles are not among these rights, so the node decides about any other prefix.
  const isUnknown = prefix !== "" && readablePrefixes(own, prefix).length === 0;
  const rights = isUnknown ? { ...own, read: [prefix] } : own;
  const search = new Search(client, rights, bounds, keysMax);
  // A queue with exactly this name is found however many keys are beside it.
  const exact = prefix !== "" && mayRead(rights, prefix) ? [`${prefix}/`] : [];
  await search.run([...exact, ...readablePrefixes(rights, prefix)]);
  const names = [...search.names].filter((name) => name.startsWith(prefix)).sort();
  return { names, isComplete: search.isComplete };
}

/** The keys with a prefix, from `start` on. */
interface Branch {
  readonly prefix: string;
  readonly start?: string | undefined;
  /** The product of the numbers of siblings on the way to this branch. */
  readonly weight: number;
}

class Search {
  readonly names = new Set<string>();
  isComplete = true;

  constructor(
    private readonly client: Client,
    private readonly rights: Rights,
    private readonly bounds: CallOptions,
    private keysLeft: number,
  ) {}

  async run(prefixes: readonly string[]): Promise<void> {
    const branches: Branch[] = prefixes.map((prefix) => ({ prefix, weight: 1 }));
    for (let next = branches.shift(); next && this.isComplete; next = branches.shift()) {
      branches.push(...(await this.visit(next)));
      branches.sort((left, right) => left.weight - right.weight);
    }
  }

  /** Searches a branch, and returns the parts of it that remain to be searched. */
  private async visit(branch: Branch): Promise<Branch[]> {
    const { weight, ...range } = branch;
    const share = this.keysLeft / weight;
    // A queue that is nested in the folder of another sorts after that queue's backlog.
    const tail = await this.read({ ...range, reverse: true, count: true, limit: SAMPLE_KEYS });
    if (tail === null || tail.next_cursor === null || this.isInQueue(range.prefix)) return [];
    if ((tail.count ?? 0) > share) return this.split(branch, lastText(tail) ?? range.prefix);
    for (let cursor: string | null = tail.next_cursor; cursor !== null;) {
      cursor = (await this.read({ ...range, reverse: true, cursor }))?.next_cursor ?? null;
    }
    return [];
  }

  /** Splits a branch at the first character in which its keys before `end` differ. */
  private async split({ prefix, start, weight }: Branch, end: string): Promise<Branch[]> {
    const children: Omit<Branch, "weight">[] = [];
    let shared: number | undefined;
    for (let range: PageOptions = { start }; ;) {
      const page = await this.read({ ...range, prefix, limit: SAMPLE_KEYS });
      if (page === null || page.next_cursor === null) break;
      const key = lastText(page);
      if (key === undefined) {
        range = { ...range, cursor: page.next_cursor };
        continue;
      }
      const characters = [...key];
      shared ??= sharedLength(characters, [...end]);
      const child = characters.slice(0, shared + 1).join("");
      if (child.length < KEY_LENGTH_MAX) children.push({ prefix: child, start: key });
      // The next page starts after all keys of this child.
      range = { start: successorOf(child) };
      if (range.start === undefined) break;
    }
    return children.map((child) => ({ ...child, weight: weight * children.length }));
  }

  /** Reads a page and adds the queues in it. Returns null if the budget is used up. */
  private async read(range: PageOptions): Promise<ListPage | null> {
    if (this.keysLeft <= 0) {
      this.isComplete = false;
      return null;
    }
    const page = await this.client.page({ ...this.bounds, ...range, keysOnly: true });
    this.keysLeft -= Math.max(page.items.length, KEYS_PER_REQUEST_MIN);
    await this.recognize(page.items.filter(isText));
    return page;
  }

  private isInQueue(prefix: string): boolean {
    return [...prefix.matchAll(FOLDER)].some(({ index }) => this.names.has(prefix.slice(0, index)));
  }

  /** Adds the queues that wrote any of these keys. */
  private async recognize(items: readonly ListedKey[]): Promise<void> {
    const checks = new Map<string, number>();
    for (const item of items) {
      for (const match of item.key.matchAll(FOLDER)) {
        const name = item.key.slice(0, match.index);
        const folder = QUEUE_FOLDERS.find((known) => known === match[1]);
        if (folder === undefined || folder === "jobs" || !this.isCandidate(name)) continue;
        const count = checks.get(`${name}/${folder}`) ?? 0;
        const { store } = this.client.queue(name);
        const isWellFormed = folder === "workers" || store.split(folder, item) !== null;
        if (count === CHECKS_MAX || !isWellFormed) continue;
        checks.set(`${name}/${folder}`, count + 1);
        if (!(await this.isWrittenBy(store, folder, item.key))) continue;
        if (this.names.add(name).size <= FUNDED_QUEUES_MAX) this.keysLeft += KEYS_PER_QUEUE;
      }
    }
  }

  private isCandidate(name: string): boolean {
    if (name === "" || this.names.has(name) || !mayRead(this.rights, `${name}/`)) return false;
    return utf8Length(name) <= QUEUE_NAME_BYTES_MAX;
  }

  private async isWrittenBy(store: QueueStore, folder: StateFolder | "workers", key: string) {
    // A position is proof enough, and in a busy queue the key would be gone before it is read.
    if (folder === "ready" || folder === "delayed") return true;
    if (key.length >= KEY_LENGTH_MAX) return false;
    this.keysLeft -= KEYS_PER_REQUEST_MIN;
    const item = await this.client.get(key, this.bounds);
    if (item === null) return false;
    if (folder === "workers") return key === store.pausedKey || isWorkerKey(store, item);
    const [, entry] = store.parse(folder, item);
    if (entry === null) return false;
    return isStateOf(await this.client.get(store.key("jobs", entry.id), this.bounds), entry);
  }
}

const isText = ({ key_encoding }: ListedKey): boolean => key_encoding === undefined;

/** Returns the last key of a page that can be a bound, which a binary key cannot. */
const lastText = ({ items }: ListPage): string | undefined =>
  items
    .findLast(isText)
    ?.key.slice(0, KEY_LENGTH_MAX + 1)
    .toWellFormed();

function sharedLength(left: readonly string[], right: readonly string[]): number {
  const index = left.findIndex((character, at) => character !== right[at]);
  return index < 0 ? left.length : index;
}

/** Returns the first text after all that have this prefix, or undefined if there is none. */
function successorOf(prefix: string): string | undefined {
  const characters = [...prefix];
  const code = characters.pop()?.codePointAt(0);
  if (code === undefined) return undefined;
  if (code === 0x10ffff) return successorOf(characters.join(""));
  // Surrogates are not characters.
  return characters.join("") + String.fromCodePoint(code === 0xd7ff ? 0xe000 : code + 1);
}
