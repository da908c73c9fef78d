/**
 * No node deletes the last copy of an acknowledged entry, except on a full disk. Files that were
 * set aside count as copies. Unlike the other invariants, this one also holds if the history forks,
 * so it identifies an entry by its index and term, and tracks which entry precedes each term.
 */
import { ByteReader } from "../../../src/codec/byte-reader";
import { termAt } from "../../../src/machines/raft/log-shape";
import { indexPlus } from "../../../src/model/types";
import type { SimulatedCluster } from "../../../src/simulation/cluster/cluster";
import type { ClusterObserver, SimulatedNode } from "../../../src/simulation/node/node";
import { FIRST_BATCH_OFFSET, readBatchHeader } from "../../../src/store/log/segment-format";
import { entryAt } from "../../../src/store/log/segment-replay";
import { LAST_COPY } from "../check-names";
import { contextOf, type Invariant } from "./invariant";

interface Position {
  readonly index: number;
  readonly term: number;
}

interface DataFile {
  readonly node: SimulatedNode;
  readonly name: string;
}

const SNAPSHOT = /snapshot-(\d+)-(\d+)\.balsa(\.damaged)?$/;
const SEGMENT = /log-\d+-\d+\.balsa$/;

export const lastCopy: Invariant = {
  name: LAST_COPY,
  watch: ({ cluster }, violate) => watchLastCopies(cluster, violate),
};

export function watchLastCopies(
  cluster: SimulatedCluster,
  violate: (detail: string) => never,
): ClusterObserver {
  const history = new History();
  const lastApplied = new Map<SimulatedNode, Position>();
  return {
    onBooted(node) {
      // A recovery begins a term with a snapshot of what the node had.
      const { snapshot } = contextOf(node);
      const before = lastApplied.get(node);
      if (snapshot && before && !history.hasTerm(snapshot.lastTerm)) {
        history.link(snapshot.lastTerm, before);
      }
    },
    onApplied(node, { index, term }) {
      lastApplied.set(node, { index, term });
      history.acknowledge({ index, term });
      if (node.running === null) return;
      const previousTerm = termAt(contextOf(node).log, indexPlus(index, -1));
      if (previousTerm !== null) history.link(term, { index: index - 1, term: previousTerm });
    },
    onDiskOperation(node, { kind, name }) {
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

/** The acknowledged entries, as a tree of terms. */
class History {
  readonly #lastIndexes = new Map<number, number>();
  /** The entry before the first one of each term. */
  readonly #parents = new Map<number, Position>();

  hasTerm(term: number): boolean {
    return this.#lastIndexes.has(term);
  }

  acknowledge({ index, term }: Position): void {
    this.#lastIndexes.set(term, Math.max(index, this.#lastIndexes.get(term) ?? 0));
  }

  link(term: number, parent: Position): void {
    if (parent.term < term) this.#parents.set(term, parent);
  }

  isAcknowledged({ index, term }: Position): boolean {
    return index <= (this.#lastIndexes.get(term) ?? 0);
  }

  /** Whether a snapshot that ends with `end` includes the entry. */
  covers(end: Position | undefined, entry: Position): boolean {
    let at = end;
    while (at !== undefined && at.term > entry.term) at = this.#parents.get(at.term);
    return at?.term === entry.term && at.index >= entry.index;
  }
}

/** Returns an acknowledged entry of `file` that none of the `others` has. */
function findOnlyCopy(history: History, file: DataFile, others: readonly DataFile[]) {
  const ends = others.flatMap(snapshotEndOf);
  const uncovered = [...snapshotEndOf(file), ...entriesOf(file)].filter(
    (entry) => history.isAcknowledged(entry) && !ends.some((end) => history.covers(end, entry)),
  );
  if (uncovered.length === 0) return undefined;
  const logged = new Set(others.flatMap(entriesOf).map(({ index, term }) => `${index}/${term}`));
  return uncovered.find(({ index, term }) => !logged.has(`${index}/${term}`));
}

function snapshotEndOf({ name }: DataFile): Position[] {
  const [, index, term] = SNAPSHOT.exec(name) ?? [];
  return index === undefined ? [] : [{ index: Number(index), term: Number(term) }];
}

/** Reads a segment up to its first bad record. Its header may be damaged. */
function entriesOf({ name, node }: DataFile): Position[] {
  if (!SEGMENT.test(name)) return [];
  const file = node.disk.file(name);
  const reader = new ByteReader("log", file.read(0, file.size));
  const entries: Position[] = [];
  let offset = FIRST_BATCH_OFFSET;
  for (; offset < file.size && reader.checkRecord(offset) === "intact"; ) {
    const entry = readBatchHeader(reader, offset) === null ? entryAt(reader, offset) : null;
    if (entry !== null) entries.push(entry);
    offset = reader.recordEnd(offset);
  }
  return entries;
}
