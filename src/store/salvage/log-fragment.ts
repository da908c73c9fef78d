/** Replays scanned batches into extents, which locate entries without keeping them in memory. */
import type { DamagedDirectory } from "./damaged-directory";
import type { ScannedBatch, ScannedEntry } from "./segment-scan";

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

/**
 * What consecutive batches of one log have left. A lost batch ends a fragment, because it may have
 * replaced entries: later batches then prove nothing about the earlier ones.
 */
export class LogFragment {
  /** Ordered by index. Damaged entries leave gaps. */
  readonly extents: Extent[] = [];
  /** The log of this fragment was committed up to here. */
  commitIndex = 0;

  constructor(
    /** Null if it is unknown. */
    public lastBatch: number | null,
    /** Whether a search has found its batches. */
    readonly isSearched: boolean,
  ) {}

  /** The batch must have an entry. As in `ReplayedLog`, it commits only what is read of it. */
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
