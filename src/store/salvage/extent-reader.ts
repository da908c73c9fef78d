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
  const stop = step.lastIndex - firstIndex + 1;
  for (let first = step.firstIndex - firstIndex; first < stop; first += ENTRIES_PER_SLICE) {
    const slice = offsets.slice(first, Math.min(first + ENTRIES_PER_SLICE, stop));
    const [start = end] = slice;
    const bytes = file.directory.readFile(file.name, start, offsets[first + slice.length] ?? end);
    const reader = new ByteReader("log", bytes);
    if (slice.some((offset) => reader.checkRecord(offset - start) !== "intact")) {
      const cause = `${pathOf(step.extent)} reads differently each time`;
      throw new StartupError("data_unreadable", `${cause}: salvage a copy on a healthy disk`);
    }
    yield slice.map((offset) => decodeEntryAt(reader, offset - start));
  }
}
