/**
 * Replays the scanned batches of one log, and keeps the locations of the entries that remain.
 *
 *     batch:      1         2         3          4 (lost)   5
 *     entries:    1/1 2/1   3/1 4/1   4/2 5/2    ???        8/2 xxx 10/2       index/term
 *     extents:    [1/1 2/1 3/1]       [4/2 5/2]             [8/2]   [10/2]
 *     fragments:  -----------------------------             --------------
 *
 * An extent is a range of intact entries of one term. A fragment has the extents of consecutive
 * batches, so they are known to have been in the log together. Batch 3 has replaced entry 4/1. The
 * lost batch may have replaced entries too, so batch 5 proves nothing about the first fragment.
 */
import type { SegmentHead } from "../log/segment-format";
import type { DamagedDirectory } from "./damaged-directory";
import type { ScannedBatch, ScannedEntry } from "./record-walk";
import type { ScannedSegment } from "./segment-scan";

export interface SegmentFile {
  readonly directory: DamagedDirectory;
  readonly name: string;
}

/** Intact entries of one term in one file, with consecutive indexes. */
export interface Extent {
  readonly file: SegmentFile;
  readonly fragment: Pick<LogFragment, "commitIndex" | "isSearched">;
  readonly term: number;
  readonly firstIndex: number;
  /** The term of the entry before the first, if that is intact in the same fragment. */
  readonly previousTerm: number | null;
  /** The offset of each entry's record. */
  readonly offsets: number[];
  readonly checksums: number[];
  /** No record extends beyond this offset. */
  end: number;
}

export const lastIndexOf = ({ firstIndex, offsets }: Extent): number =>
  firstIndex + offsets.length - 1;

export class FragmentBuilder {
  readonly #fragments: LogFragment[] = [];

  get extents(): readonly Extent[] {
    return this.#fragments.flatMap(({ extents }) => extents);
  }

  /** Segments must be added in order. `head` is null if it is damaged. */
  addSegment(file: SegmentFile, head: SegmentHead | null, scanned: ScannedSegment): void {
    if (head?.isReset) {
      // A reset follows a snapshot, whose entries are committed.
      const fragment = this.#begin({ isSearched: false });
      fragment.lastBatch = head.previousBatch;
      fragment.commitIndex = head.previousIndex;
    }
    for (const batch of scanned.proven.filter(hasEntries)) this.#addProven(batch, file);
    for (const run of scanned.searched) {
      const fragment = this.#begin({ isSearched: true });
      for (const batch of run.filter(hasEntries)) fragment.add(batch, file);
    }
  }

  #addProven(batch: ScannedBatch, file: SegmentFile): void {
    const last = this.#fragments.at(-1);
    const continued = last?.isFollowedBy(batch) ? last : null;
    continued?.add(batch, file);
    // A searched fragment may be discarded, so the batch also begins a proven one.
    if (continued === null || continued.isSearched)
      this.#begin({ isSearched: false }).add(batch, file);
  }

  #begin({ isSearched }: Pick<LogFragment, "isSearched">): LogFragment {
    const fragment = new LogFragment(isSearched);
    this.#fragments.push(fragment);
    return fragment;
  }
}

const hasEntries = ({ entries }: ScannedBatch): boolean => entries.length > 0;

class LogFragment {
  /** Ordered by index. Damaged entries leave gaps. */
  readonly extents: Extent[] = [];
  /** The log of this fragment was committed up to here. */
  commitIndex = 0;
  /** The number of its last batch, if that is known. */
  lastBatch: number | null = null;

  constructor(
    /** Whether a search has found its batches; see `segment-scan.ts`. */
    readonly isSearched: boolean,
  ) {}

  isFollowedBy({ number }: ScannedBatch): boolean {
    return this.lastBatch !== null && number === this.lastBatch + 1;
  }

  /**
   * Each entry replaces those from its index on. The batch's commit index applies only up to the
   * entries that were found, because a lost one would leave an uncommitted entry in its position.
   */
  add({ entries, header, number }: ScannedBatch, file: SegmentFile): void {
    this.lastBatch = number;
    for (const entry of entries) {
      this.#truncateFrom(entry.index);
      if (entry.term !== null) this.#append(entry, entry.term, file);
      const committed = Math.min(header?.commitIndex ?? 0, entry.index);
      this.commitIndex = Math.max(this.commitIndex, committed);
    }
  }

  #truncateFrom(index: number): void {
    const { extents } = this;
    while ((extents.at(-1)?.firstIndex ?? -1) >= index) extents.pop();
    const last = extents.at(-1);
    if (last === undefined || lastIndexOf(last) < index) return;
    last.offsets.length = index - last.firstIndex;
    last.checksums.length = index - last.firstIndex;
  }

  #append({ checksum, end, index, offset }: ScannedEntry, term: number, file: SegmentFile): void {
    const last = this.extents.at(-1);
    const previous = last !== undefined && lastIndexOf(last) === index - 1 ? last : null;
    if (previous?.term === term && previous.file === file) {
      previous.offsets.push(offset);
      previous.checksums.push(checksum);
      previous.end = end;
      return;
    }
    this.extents.push({
      file,
      fragment: this,
      term,
      firstIndex: index,
      previousTerm: previous?.term ?? null,
      offsets: [offset],
      checksums: [checksum],
      end,
    });
  }
}
