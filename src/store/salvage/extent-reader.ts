/** Reads the entries that a scan has located. */
import { ByteReader } from "../../codec/byte-reader";
import { decodeEntryAt } from "../../codec/entries";
import { StartupError } from "../../model/errors";
import type { LogEntry } from "../../model/types";
import { pathOf, type Step } from "./history";

const ENTRIES_PER_SLICE = 256;

/** Yields the entries in slices. Throws `data_unreadable` if one is no longer intact. */
export function* readEntries(step: Step): Generator<readonly LogEntry[], void> {
  const { end, file, firstIndex, offsets } = step.extent;
  // These are positions in `offsets`, whose first element belongs to entry `firstIndex`.
  const from = step.firstIndex - firstIndex;
  const to = step.lastIndex - firstIndex + 1;
  for (let at = from; at < to; at += ENTRIES_PER_SLICE) {
    const slice = offsets.slice(at, Math.min(at + ENTRIES_PER_SLICE, to));
    const startOffset = slice[0] ?? end;
    const endOffset = offsets[at + slice.length] ?? end;
    const bytes = file.directory.readFile(file.name, startOffset, endOffset);
    const reader = new ByteReader("log", bytes);
    if (slice.some((offset) => reader.checkRecord(offset - startOffset) !== "intact")) {
      const cause = `${pathOf(step.extent)} reads differently each time`;
      throw new StartupError("data_unreadable", `${cause}: salvage a copy on a healthy disk`);
    }
    yield slice.map((offset) => decodeEntryAt(reader, offset - startOffset));
  }
}
