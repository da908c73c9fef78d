/**
 * Reads the snapshots of all directories for a salvage, newest first. The first intact one provides
 * the state. Older ones are only verified, to report their damage and to learn which entries were
 * committed:
 *
 *     snapshot of entry 900, on node a    damaged    reported
 *     snapshot of entry 800, on node b    intact     loaded
 *     snapshot of entry 500, on node a    intact     verified
 */
import { isZero } from "../../codec/byte-reader";
import type { ClusterId } from "../../model/types";
import { KvProjection } from "../kv/kv-projection";
import type { ReadableFile } from "../ports";
import { type FoundSnapshot, findSnapshots } from "../snapshots/snapshot-file";
import { END_BYTES, readEnd } from "../snapshots/snapshot-format";
import { type LoadedSnapshot, SnapshotLoader } from "../snapshots/snapshot-loader";
import { BLOCK_BYTES } from "./damaged-directory";
import type { Committed } from "./history";
import type { Source } from "./source";

interface ListedSnapshot extends FoundSnapshot {
  readonly source: Source;
}

export interface ScannedSnapshot extends ListedSnapshot {
  /** Null if its header is damaged. */
  readonly clusterId: ClusterId | null;
  /** Its last entry, or null if any part of it is damaged. */
  readonly committed: Committed | null;
}

export interface ScannedSnapshots {
  /** Empty if no snapshot is intact. */
  readonly state: KvProjection;
  /** Newest first. */
  readonly snapshots: readonly ScannedSnapshot[];
}

/** Yields the path that it is reading. */
export function* scanSnapshots(sources: readonly Source[]): Generator<string, ScannedSnapshots> {
  const all = sources.flatMap((source) =>
    findSnapshots(source.directory).map((found) => ({ ...found, source })),
  );
  const snapshots: ScannedSnapshot[] = [];
  let state: KvProjection | null = null;
  for (const listed of all.sort((a, b) => b.lastIndex - a.lastIndex)) {
    if (state === null) {
      const loaded = yield* loadSnapshot(listed);
      snapshots.push(loaded.snapshot);
      state = loaded.state;
    } else {
      snapshots.push(yield* verifySnapshot(listed));
    }
  }
  return { state: state ?? new KvProjection(), snapshots };
}

function* verifySnapshot(listed: ListedSnapshot): Generator<string, ScannedSnapshot> {
  const { snapshot } = yield* loadSnapshot(listed, { checksumsOnly: true });
  return snapshot;
}

/** The state is null if the snapshot is damaged, and empty with `checksumsOnly`. */
function* loadSnapshot(
  listed: ListedSnapshot,
  { checksumsOnly = false } = {},
): Generator<string, { snapshot: ScannedSnapshot; state: KvProjection | null }> {
  const { lastIndex, lastTerm, name } = listed;
  const { clusterId, directory } = listed.source;
  const path = directory.describe(name);
  const file = directory.tolerate(name, () => directory.open(name));
  if (file === null)
    return { snapshot: { ...listed, clusterId: null, committed: null }, state: null };
  try {
    const size = measureSnapshot(file);
    const loader = new SnapshotLoader({
      file: { ...file, path, size: () => size },
      expected: { lastIndex, lastTerm, ...(clusterId !== null && { clusterId }) },
      makeProjection: () => new KvProjection(),
    });
    if (checksumsOnly) loader.discardState();
    const loaded = yield* runLoader(loader, listed);
    const snapshot = { ...listed, clusterId: loader.head?.clusterId ?? null, committed: null };
    if (loaded === null) return { snapshot, state: null };
    if (size < file.size()) directory.report(name, "it is usable, but has bytes after its end");
    const committed = { index: lastIndex, term: lastTerm, path, stateHash: loaded.head.stateHash };
    return { snapshot: { ...snapshot, committed }, state: loaded.state };
  } finally {
    file.close();
  }
}

/** Returns null, and reports the damage, if a step fails. */
function* runLoader(
  loader: SnapshotLoader,
  { name, source: { directory } }: ListedSnapshot,
): Generator<string, LoadedSnapshot | null> {
  const path = directory.describe(name);
  for (;;) {
    yield path;
    // The object distinguishes a failed step from one that returns null because more follow.
    const step = directory.tolerate(name, () => ({ loaded: loader.step() }));
    if (step === null) return null;
    if (step.loaded !== null) return step.loaded;
  }
}

/**
 * Returns the size without the zeros that `dd conv=sync` adds to a copy, at any block size. It
 * skips whole blocks of zeros at the end, and then searches backward for the snapshot's last
 * record.
 */
function measureSnapshot(file: ReadableFile): number {
  let dataEnd = file.size();
  while (dataEnd > BLOCK_BYTES && isZero(file.read(dataEnd - BLOCK_BYTES, BLOCK_BYTES), 0))
    dataEnd -= BLOCK_BYTES;
  const start = Math.max(0, dataEnd - BLOCK_BYTES - END_BYTES);
  // The last record may itself end in zeros.
  const tail = file.read(start, Math.min(file.size(), dataEnd + END_BYTES) - start);
  for (let end = tail.length; end >= END_BYTES; end--) {
    if (readEnd(tail.subarray(end - END_BYTES, end)) !== null) return start + end;
  }
  return file.size();
}
