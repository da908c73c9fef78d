/**
 * No node deletes the last copy of an acknowledged entry, except on a full disk. Files that were
 * set aside count as copies. Unlike the other invariants, this one also holds if the history forks,
 * and even if a term is reused. So it identifies entries and snapshots by their content.
 */
import { ByteReader } from "../../../src/codec/byte-reader";
import type { LogEntry } from "../../../src/model/types";
import type { SimulatedCluster } from "../../../src/simulation/cluster/cluster";
import type { ClusterObserver, SimulatedNode } from "../../../src/simulation/node/node";
import { FIRST_BATCH_OFFSET, readBatchHeader } from "../../../src/store/log/segment-format";
import { entryAt } from "../../../src/store/log/segment-replay";
import { LAST_COPY } from "../check-names";
import type { Invariant } from "./invariant";

interface Position {
  readonly index: number;
  readonly term: number;
}

/** An acknowledged entry, or the start of a recovered cluster, and what was applied before it. */
interface Link extends Position {
  readonly key: string;
  parent: Link | undefined;
}

interface DataFile {
  readonly node: SimulatedNode;
  readonly name: string;
}

const SNAPSHOT = /snapshot-(\d+)-(\d+)\.balsa(\.damaged)?(\.kept)*$/;
const SEGMENT = /log-\d+-\d+\.balsa(\.kept)*$/;
const WRITTEN_SNAPSHOT = /^snapshot-\d+-\d+\.balsa(\.tmp)?$/;

export const lastCopy: Invariant = {
  name: LAST_COPY,
  watch: ({ cluster }, violate) => watchLastCopies(cluster, violate),
};

export function watchLastCopies(
  cluster: SimulatedCluster,
  violate: (detail: string) => never,
): ClusterObserver {
  const history = new History();
  return {
    onBooted(node) {
      for (const name of node.disk.list()) history.noteSnapshot({ node, name });
    },
    onApplied: (node, entry) => history.noteApplied(node, entry),
    onDiskOperation(node, { kind, name }) {
      if (kind === "rename" && node.disk.has(name)) history.noteSnapshot({ node, name });
      if (kind !== "remove" || !node.disk.has(name)) return;
      if (!SNAPSHOT.test(name) && !SEGMENT.test(name)) return;
      const isFull = node.disk.capacityBytes < Number.POSITIVE_INFINITY;
      if (isFull && name.startsWith("kept-")) return;
      const others = cluster.nodes
        .flatMap((one) => one.disk.list().map((other) => ({ node: one, name: other })))
        .filter((file) => file.node !== node || file.name !== name);
      const lost = findOnlyCopy(history, { node, name }, others);
      if (lost === undefined) return;
      violate(`${node.name} deletes entry ${lost.index} of term ${lost.term} with ${name}`);
    },
  };
}

/** The acknowledged entries, as a tree. */
class History {
  /** Equal entries that follow different ones have a link each. */
  readonly #links = new Map<string, Link[]>();
  readonly #lastApplied = new Map<SimulatedNode, Link>();
  /** The last entry of each snapshot, by the hash of its file. */
  readonly #snapshots = new Map<string, Link>();

  noteApplied(node: SimulatedNode, entry: LogEntry): void {
    const last = this.#lastApplied.get(node);
    const previous = last?.index === entry.index - 1 ? last : undefined;
    // A snapshot of another history can have replaced the state at that very index.
    const parent = this.#loadedBy(node, entry.index - 1) ?? previous;
    this.#lastApplied.set(node, this.#link(keyOf(entry), entry, parent));
  }

  /** Attributes a snapshot that is seen for the first time to what its node has applied. */
  noteSnapshot(file: DataFile): void {
    if (!WRITTEN_SNAPSHOT.test(file.name)) return;
    const hash = hashOf(file);
    if (this.#snapshots.has(hash)) return;
    const end = positionOf(file);
    const applied = lineOf(this.#lastApplied.get(file.node));
    const link = applied.find((one) => isAt(one, end)) ?? this.#findSnapshotAt(end);
    // A recovery begins a term with a snapshot of what the node had.
    this.#snapshots.set(hash, link ?? { ...end, key: hash, parent: applied[0] });
  }

  isAcknowledged({ key }: Pick<Link, "key">): boolean {
    return this.#links.has(key);
  }

  /** Returns the last entry of a snapshot. A damaged one is known only by its name. */
  endOf(file: DataFile): Link | undefined {
    if (!SNAPSHOT.test(file.name)) return undefined;
    return this.#snapshots.get(hashOf(file)) ?? this.#findSnapshotAt(positionOf(file));
  }

  #loadedBy(node: SimulatedNode, index: number): Link | undefined {
    const file = node.disk
      .list()
      .map((name) => ({ node, name }))
      .find((one) => /^snapshot-.*\.balsa$/.test(one.name) && positionOf(one).index === index);
    if (file === undefined) return undefined;
    this.noteSnapshot(file);
    return this.endOf(file);
  }

  #link(key: string, { index, term }: Position, parent: Link | undefined): Link {
    const equal = this.#links.get(key) ?? [];
    const known = equal.find((one) => !parent || !one.parent || one.parent === parent);
    const link = known ?? { index, term, key, parent };
    link.parent ??= parent;
    if (known === undefined) this.#links.set(key, [...equal, link]);
    return link;
  }

  /** Searches only snapshots, because a recovery can begin where the old cluster has an entry. */
  #findSnapshotAt(position: Position): Link | undefined {
    return [...this.#snapshots.values()].find((link) => isAt(link, position));
  }
}

/** Returns an acknowledged entry of `file` that none of the `others` has. */
function findOnlyCopy(history: History, file: DataFile, others: readonly DataFile[]) {
  const covered = new Set(
    others.flatMap((one) => lineOf(history.endOf(one))).map(({ key }) => key),
  );
  const uncovered = [...lineOf(history.endOf(file)), ...entriesOf(file)].filter(
    (entry) => history.isAcknowledged(entry) && !covered.has(entry.key),
  );
  if (uncovered.length === 0) return undefined;
  const logged = new Set(others.flatMap(entriesOf).map(({ key }) => key));
  return uncovered.find(({ key }) => !logged.has(key));
}

/** Returns `last` and all links before it, newest first. */
function lineOf(last: Link | undefined): Link[] {
  const line: Link[] = [];
  for (let link = last; link !== undefined; link = link.parent) line.push(link);
  return line;
}

const isAt = (one: Position, other: Position) =>
  one.index === other.index && one.term === other.term;

const keyOf = ({ index, record, term }: LogEntry) => `${index}/${term}/${Bun.hash(record)}`;

function hashOf({ name, node }: DataFile): string {
  const file = node.disk.file(name);
  return `${Bun.hash(file.read(0, file.size))}`;
}

function positionOf({ name }: DataFile): Position {
  const [, index, term] = /snapshot-(\d+)-(\d+)/.exec(name) ?? [];
  return { index: Number(index), term: Number(term) };
}

/** Reads a segment up to its first bad record. Its header may be damaged. */
function entriesOf({ name, node }: DataFile): Omit<Link, "parent">[] {
  if (!SEGMENT.test(name)) return [];
  const file = node.disk.file(name);
  const reader = new ByteReader("log", file.read(0, file.size));
  const entries: Omit<Link, "parent">[] = [];
  let offset = FIRST_BATCH_OFFSET;
  for (; offset < file.size && reader.checkRecord(offset) === "intact";) {
    const entry = readBatchHeader(reader, offset) === null ? entryAt(reader, offset) : null;
    if (entry !== null) entries.push({ index: entry.index, term: entry.term, key: keyOf(entry) });
    offset = reader.recordEnd(offset);
  }
  return entries;
}
