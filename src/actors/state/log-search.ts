/**
 * Reads one page of the committed log for an operator, optionally filtered by keys, account or
 * revision. It combines three sources for each entry:
 *
 *     source           provides          example
 *     the log          the command       revoke lease 7
 *     `EntryOutcomes`  its result        2 changes at revision 17
 *     the history      the changed keys  a and b were deleted
 *
 * The last two may not reach as far back as the log. What they lack is reported as unknown, and an
 * entry to which a filter therefore cannot be applied is counted as `unchecked`.
 *
 * The work per page is bounded, so a page can be short or empty although more entries match. The
 * caller continues at `nextFrom`.
 */
import { bisect } from "../../base/bisect";
import { decodeEntryAccount, decodeEntryCommand } from "../../codec/entries";
import { firstIndexOfTerm, type LogShape } from "../../machines/raft/log-shape";
import { ANONYMOUS, OPERATOR } from "../../model/access";
import type { Command } from "../../model/command";
import { compacted, type RequestError } from "../../model/errors";
import {
  LOG_BYTES_MAX,
  LOG_SEARCH_ITEMS_MAX,
  LOG_SUMMARY_BYTES_MAX,
  LOG_SUMMARY_ITEMS_MAX,
} from "../../model/limits";
import {
  type ChangedKey,
  type EntryResult,
  isWrite,
  type LogItem,
  type LogOperation,
  type LogPage,
  type LogQuery,
  mayWriteKeys,
  outlineCommand,
} from "../../model/log";
import { isWithin, type KeySpan } from "../../model/txn";
import {
  type LogEntry,
  type LogIndex,
  logIndex,
  NO_ACCOUNT,
  revision,
  type Term,
} from "../../model/types";
import type { KvReader } from "../../store/kv/kv-reader";
import type { LogStore } from "../../store/ports";
import type { EntryOutcomes } from "./entry-outcomes";
import type { RevisionTimes } from "./revision-times";

export interface LogSources {
  readonly log: Pick<LogStore, "read">;
  readonly shape: LogShape;
  readonly outcomes: EntryOutcomes;
  readonly projection: Pick<KvReader, "access" | "changes">;
  readonly times: Pick<RevisionTimes, "wallMsOf" | "wallMsOfEntry">;
  /** The last index that may be returned. Uncommitted entries are never shown. */
  readonly lastIndex: LogIndex;
  readonly pageBytes: number;
}

/** The most entries that are read at once when going backwards. */
const WINDOW_ENTRIES_MAX = 512;

/** The positions of a revision's changes in the history. */
interface ChangeRange {
  readonly start: number;
  readonly end: number;
}

/** Whether an entry matches a key filter. A number is a match at that position of the history. */
type Hit = number | "match" | "noMatch" | "unknown";

export class LogSearch {
  readonly #sources: LogSources;
  readonly #query: LogQuery;
  readonly #firstIndex: LogIndex;
  readonly #bytesMax: number;
  readonly #termStartsMs = new Map<Term, number>();
  /** The entries, operations and changes that were examined. */
  #work = 0;
  #bytes = 0;
  #unchecked = 0;

  constructor(sources: LogSources, query: LogQuery) {
    this.#sources = sources;
    this.#query = query;
    this.#firstIndex = logIndex(sources.shape.baseIndex + 1);
    this.#bytesMax = Math.min(sources.pageBytes, LOG_BYTES_MAX);
  }

  /** Examines at least one entry, if there is one. Fails if `from` is compacted. */
  run(): LogPage | RequestError {
    const { from, isReverse = false, limit } = this.#query;
    const [firstIndex, commitIndex] = [this.#firstIndex, this.#sources.lastIndex];
    if (from !== null && from < firstIndex) {
      return compacted(`the log of this node begins at index ${firstIndex}`);
    }
    const low = isReverse ? firstIndex : (from ?? firstIndex);
    const high = isReverse ? Math.min(from ?? commitIndex, commitIndex) : commitIndex;
    const [first, last] = this.#narrowToRevision(low, high);
    const items: LogItem[] = [];
    let nextFrom = isReverse ? low - 1 : Math.max(low, high + 1);
    for (const entry of isReverse ? this.#backwards(first, last) : this.#forwards(first, last)) {
      this.#bytes += entry.record.length;
      const isSpent = this.#bytes > this.#bytesMax || this.#work >= LOG_SEARCH_ITEMS_MAX;
      if (items.length >= limit || (isSpent && this.#work > 0)) {
        nextFrom = entry.index;
        break;
      }
      this.#work++;
      const item = this.#examine(entry);
      if (item !== null) items.push(item);
    }
    return { items, nextFrom, firstIndex, commitIndex, unchecked: this.#unchecked };
  }

  /** With a revision filter, narrows the range to the entry that created it, or to nothing. */
  #narrowToRevision(low: number, high: number): readonly [number, number] {
    const { outcomes } = this.#sources;
    const wanted = this.#query.revision;
    if (wanted === undefined) return [low, high];
    const index = outcomes.findRevision(wanted);
    const result = outcomes.at(index);
    if (result?.revision === wanted && result.changes > 0) {
      return [Math.max(low, index), Math.min(high, index)];
    }
    if (index === outcomes.firstIndex) {
      this.#unchecked = Math.max(0, Math.min(high + 1, index) - low);
    }
    return [low, low - 1];
  }

  *#forwards(first: number, last: number): Generator<LogEntry> {
    const count = Math.min(this.#query.limit + 1, WINDOW_ENTRIES_MAX);
    for (let next = first; next <= last;) {
      const entries = this.#read(next, Math.min(last, next + count - 1));
      yield* entries;
      next += entries.length;
    }
  }

  /** The log reads forwards, so a window above the byte limit is retried at a smaller size. */
  *#backwards(first: number, last: number): Generator<LogEntry> {
    for (let [next, size] = [last, 1]; next >= first;) {
      const start = Math.max(first, next - size + 1);
      const entries = this.#read(start, next);
      if (entries.at(-1)?.index !== next) size = 1;
      else {
        yield* entries.toReversed();
        [next, size] = [start - 1, Math.min(2 * size, WINDOW_ENTRIES_MAX)];
      }
    }
  }

  #read(first: number, last: number): readonly LogEntry[] {
    return this.#sources.log.read(logIndex(first), logIndex(last), this.#bytesMax);
  }

  /** Returns null unless the entry matches the filters. */
  #examine(entry: LogEntry): LogItem | null {
    const { account: name, keys } = this.#query;
    const account = this.#accountOf(entry);
    const isAccountUnknown = name !== undefined && account?.name === null;
    if (name !== undefined && account?.name !== name && !isAccountUnknown) return null;
    const command = entry.kind === "command" ? decodeEntryCommand(entry) : null;
    const result = this.#sources.outcomes.at(entry.index);
    const { branches = [], operations = [] } = command ? outlineCommand(command, result) : {};
    this.#work += Math.max(0, operations.length - 1);
    const hit = keys === undefined ? "match" : this.#findHit(keys, command, operations, result);
    if (hit === "noMatch") return null;
    if (hit === "unknown" || isAccountUnknown) {
      this.#unchecked++;
      return null;
    }
    return {
      entry,
      command,
      outcome: command === null ? "effective" : (result?.outcome ?? null),
      result,
      wallMs: this.#timeOf(entry, result),
      account,
      branches: branches.slice(0, LOG_SUMMARY_ITEMS_MAX),
      operations: summarize(operations, keys),
      operationCount: operations.length,
      changes: this.#listChanges(result, hit === "match" ? null : hit),
    };
  }

  #accountOf(entry: LogEntry): LogItem["account"] {
    const { outcomes, projection } = this.#sources;
    const id = entry.kind === "command" ? decodeEntryAccount(entry) : NO_ACCOUNT;
    if (id === NO_ACCOUNT || id === ANONYMOUS || id === OPERATOR) return null;
    return { id, name: projection.access.get(id)?.name ?? outcomes.formerName(id) };
  }

  /**
   * Whether an entry changed `keys`, or tried to and had no effect. Without the history, a range
   * counts if it overlaps them, and the keys of a lease are unknown.
   */
  #findHit(
    keys: KeySpan,
    command: Command | null,
    operations: readonly LogOperation[],
    result: EntryResult | null,
  ): Hit {
    const named = operations.filter((operation) => mayWriteKeys(operation, keys));
    const isRevocation = command?.op === "revoke";
    if (result?.changes === 0) return named.length > 0 ? "match" : "noMatch";
    if (!isRevocation && named.every(({ ran }) => ran === false)) return "noMatch";
    const range = this.#findChanges(result);
    if (range === null) return isRevocation ? "unknown" : "match";
    const writes = operations.filter((operation) => operation.ran && isWrite(operation));
    // A revocation and a single range delete remove their keys in order.
    const isSorted = isRevocation || (writes.length === 1 && writes[0]?.op === "delete");
    return isSorted ? this.#searchSorted(range, keys) : this.#scan(range, keys);
  }

  #searchSorted({ end, start }: ChangeRange, keys: KeySpan): Hit {
    const { changes } = this.#sources.projection;
    const first = bisect(start, end, (at) => changes.keyAt(at) < keys.key);
    return first < end && isWithin(changes.keyAt(first), keys) ? first : "noMatch";
  }

  /** Assumes a match if there are too many changes to rule the keys out. */
  #scan({ end, start }: ChangeRange, keys: KeySpan): Hit {
    const { changes } = this.#sources.projection;
    for (let at = start; at < end; at++) {
      if (at - start >= LOG_SEARCH_ITEMS_MAX) return "match";
      this.#work++;
      if (isWithin(changes.keyAt(at), keys)) return at;
    }
    return "noMatch";
  }

  #findChanges(result: EntryResult | null): ChangeRange | null {
    const { changes } = this.#sources.projection;
    if (result === null || result.revision < changes.oldestRevision) return null;
    const start = changes.find(result.revision);
    const end = changes.find(revision(result.revision + 1));
    return end - start === result.changes ? { start, end } : null;
  }

  /** Lists the first changes of an entry. If they lack the one at `hit`, the list starts there. */
  #listChanges(result: EntryResult | null, hit: number | null): ChangedKey[] | null {
    if (result?.changes === 0) return [];
    const range = this.#findChanges(result);
    if (range === null) return null;
    const list = this.#readChanges(range.start, range.end);
    const isListed = hit === null || hit < range.start + list.length;
    return isListed ? list : this.#readChanges(hit, range.end);
  }

  #readChanges(start: number, end: number): ChangedKey[] {
    const { changes } = this.#sources.projection;
    const list: ChangedKey[] = [];
    let bytes = 0;
    for (let at = start; at < Math.min(end, start + LOG_SUMMARY_ITEMS_MAX); at++) {
      if (bytes >= LOG_SUMMARY_BYTES_MAX) break;
      const key = changes.keyAt(at);
      list.push({ key, isDelete: changes.isDeleteAt(at) });
      bytes += key.length;
    }
    this.#bytes += bytes;
    return list;
  }

  #timeOf(entry: LogEntry, result: EntryResult | null): number | null {
    const { times } = this.#sources;
    if (result !== null && result.changes > 0) return times.wallMsOf(result.revision);
    return times.wallMsOfEntry(entry, () => this.#termStartMs(entry));
  }

  /** The cluster time of the oldest entry in the log with the same term. */
  #termStartMs({ index, term, timeMs }: LogEntry): number {
    let startMs = this.#termStartsMs.get(term);
    if (startMs === undefined) {
      const first = Math.max(
        this.#firstIndex,
        firstIndexOfTerm(this.#sources.shape, term) ?? index,
      );
      startMs = this.#read(first, first)[0]?.timeMs ?? timeMs;
      this.#termStartsMs.set(term, startMs);
    }
    return startMs;
  }
}

/** Keeps the operations that concern `keys` or are writes that ran, then others, in their order. */
function summarize(operations: readonly LogOperation[], keys?: KeySpan): readonly LogOperation[] {
  if (operations.length <= LOG_SUMMARY_ITEMS_MAX) return operations;
  const rank = (operation: LogOperation) =>
    4 * Number(keys !== undefined && mayWriteKeys(operation, keys)) +
    2 * Number(operation.ran !== false) +
    Number(isWrite(operation));
  const ranked = operations.map((operation) => ({ operation, rank: rank(operation) }));
  const kept = new Set(ranked.toSorted((a, b) => b.rank - a.rank).slice(0, LOG_SUMMARY_ITEMS_MAX));
  return ranked.filter((one) => kept.has(one)).map(({ operation }) => operation);
}
