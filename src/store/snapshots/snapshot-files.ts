/** The snapshots of a data directory: those that are there, are being written, and come in. */
import { assert } from "../../base/assert";
import { FatalError, StartupError } from "../../model/errors";
import { type ClusterId, isSameSnapshot, type SnapshotInfo } from "../../model/types";
import { writeFailed } from "../directory/data-files";
import { DISTRUST_FILE, type Distrust, writeDistrust } from "../directory/distrust";
import { withReserve } from "../directory/reserve";
import type { KvProjection } from "../kv/kv-projection";
import type { StateCut } from "../kv/state-cut";
import { type FileSystem, SnapshotDamagedError, type SnapshotHead } from "../ports";
import { keepOnly, SnapshotFile, snapshotName } from "./snapshot-file";
import { encodeSnapshot } from "./snapshot-format";
import { type LoadedSnapshot, SnapshotLoader } from "./snapshot-loader";

export interface SnapshotFilesOptions {
  readonly fileSystem: FileSystem;
  readonly clusterId: ClusterId;
  /** Newest first. */
  readonly published: readonly SnapshotInfo[];
  /** A blank one, for a snapshot that comes in. */
  readonly makeProjection: () => KvProjection;
  /** See `StoreLimits`. */
  readonly snapshotBlockBytes: number;
  readonly snapshotsKept: number;
  /** Frees the room that was kept back for this; false when there is none. */
  readonly releaseReserve: () => boolean;
  readonly onFatal: (error: FatalError) => void;
}

/** What others see of these classes, so that a simulation can stand in between. */
export type SnapshotStore = Pick<SnapshotFiles, keyof SnapshotFiles>;
export type SnapshotWriting = Pick<SnapshotWriter, keyof SnapshotWriter>;
export type SnapshotReceiving = Pick<SnapshotReceiver, keyof SnapshotReceiver>;

export class SnapshotFiles {
  readonly #options: SnapshotFilesOptions;
  #published: readonly SnapshotInfo[];
  /**
   * Asked before an old snapshot's file is removed: true keeps it, for it is being sent to a peer.
   */
  isNeeded: (info: SnapshotInfo) => boolean = () => false;

  constructor(options: SnapshotFilesOptions) {
    this.#options = options;
    this.#published = options.published;
  }

  /** Newest first. */
  get published(): readonly SnapshotInfo[] {
    return this.#published;
  }

  /** Begins to write the cut, and releases it in the end; at most one is written at a time. */
  write(cut: StateCut, about: Pick<SnapshotHead, "configuration">): SnapshotWriting {
    const { clusterId, snapshotBlockBytes } = this.#options;
    const file = this.#growing(snapshotName(cut.head));
    return new SnapshotWriter({
      cut,
      pieces: encodeSnapshot(cut, { ...about, clusterId }, snapshotBlockBytes),
      file,
      publish: (info) => this.#publish(file, info, this.#kept(info)),
    });
  }

  /** Begins to receive; at most one at a time. */
  receive(info: SnapshotInfo): SnapshotReceiving {
    const { clusterId, makeProjection } = this.#options;
    // A name of its own: a snapshot of the same entry may be on its way here.
    const file = this.#growing(`${snapshotName(info)}.received`);
    const publish = () => this.#publish(file, info, [info]);
    return new SnapshotReceiver({ info, clusterId, makeProjection, file, publish });
  }

  /** `byteLength` bytes of a published snapshot's file, fewer only at its end. */
  read(info: SnapshotInfo, offset: number, byteLength: number): Uint8Array {
    const isPublished = this.#published.some((published) => isSameSnapshot(published, info));
    assert(isPublished, "only a published snapshot is read");
    const { fileSystem, onFatal } = this.#options;
    const name = snapshotName(info);
    try {
      const file = fileSystem.open(name, { create: false });
      try {
        return file.read(offset, byteLength);
      } finally {
        file.close();
      }
    } catch (error) {
      const fatal = readFailed(fileSystem.describe(name), error);
      onFatal(fatal);
      throw fatal;
    }
  }

  /** Notes that the state is wrong: the next start discards it. Errors: `FatalError`. */
  distrust(distrust: Distrust): void {
    const { fileSystem, onFatal, releaseReserve } = this.#options;
    try {
      withReserve(releaseReserve, () => writeDistrust(fileSystem, distrust));
    } catch (error) {
      const fatal = writeFailed(fileSystem.describe(DISTRUST_FILE), error);
      onFatal(fatal);
      throw fatal;
    }
  }

  #growing(name: string): SnapshotFile {
    const { fileSystem, onFatal, releaseReserve } = this.#options;
    return new SnapshotFile({ fileSystem, name, onFatal, releaseReserve });
  }

  #publish(file: SnapshotFile, info: SnapshotInfo, kept: readonly SnapshotInfo[]): void {
    const newest = this.#published[0];
    assert(!newest || newest.lastIndex < info.lastIndex, "snapshots never go backwards");
    file.publish(info);
    this.#published = kept;
    this.#removeOthers();
  }

  /** The newest ones with `newest`, and those that a peer is being sent. */
  #kept(newest: SnapshotInfo): readonly SnapshotInfo[] {
    const all = [newest, ...this.#published];
    return all.filter((info, place) => place < this.#options.snapshotsKept || this.isNeeded(info));
  }

  #removeOthers(): void {
    const { fileSystem, onFatal } = this.#options;
    try {
      keepOnly(fileSystem, this.#published);
    } catch (error) {
      const fatal = writeFailed(fileSystem.describe(""), error);
      onFatal(fatal);
      throw fatal;
    }
  }
}

const readFailed = (path: string, cause: unknown): FatalError =>
  new FatalError("snapshot_corrupted", `${path}: the disk refused a read: ${cause}`, {
    file: path,
    nextStep: "check the disk, then start the node again: it sets a bad snapshot aside",
    cause,
  });

interface SnapshotWriterOptions {
  /** Released as soon as all of it is written, or the snapshot is abandoned. */
  readonly cut: StateCut;
  readonly pieces: Generator<Uint8Array, SnapshotInfo>;
  readonly file: SnapshotFile;
  readonly publish: (info: SnapshotInfo) => void;
}

/** Writes a snapshot under a temporary name. Any error but a full disk is fatal. */
class SnapshotWriter {
  readonly #options: SnapshotWriterOptions;
  /** Encoded, and not written yet: the disk was full when it was tried. */
  #waiting: Uint8Array | null = null;
  #info: SnapshotInfo | null = null;

  constructor(options: SnapshotWriterOptions) {
    this.#options = options;
  }

  /** Of what is written. */
  get byteLength(): number {
    return this.#options.file.size();
  }

  /** Encodes and writes one slice more; true once all is written. Errors: `NoSpaceError`. */
  writeSlice(): boolean {
    const { cut, file, pieces } = this.#options;
    assert(this.#info === null, "nothing follows the whole");
    if (this.#waiting === null) {
      const next = pieces.next();
      if (next.done) {
        this.#info = next.value;
        cut.release();
        return true;
      }
      this.#waiting = next.value;
    }
    file.append(this.#waiting);
    this.#waiting = null;
    return false;
  }

  /**
   * Begins a data sync; `done` is called once, never synchronously. Where the disk was full nothing
   * is durable, and the snapshot is to be abandoned.
   */
  sync(done: (isDurable: boolean) => void): void {
    assert(this.#info !== null, "a snapshot is synced when all of it is written");
    this.#options.file.sync(done);
  }

  /**
   * Gives it its name, durably: from here on a restart finds it. Blocking. Only after `sync`.
   * Removes those that are no longer kept.
   */
  publish(): SnapshotInfo {
    assert(this.#info !== null, "a snapshot is published when all of it is written");
    this.#options.publish(this.#info);
    return this.#info;
  }

  /** Removes what was written. */
  abandon(): void {
    this.#options.cut.release();
    this.#options.file.abandon();
  }
}

interface SnapshotReceiverOptions {
  readonly info: SnapshotInfo;
  readonly clusterId: ClusterId;
  readonly makeProjection: () => KvProjection;
  readonly file: SnapshotFile;
  readonly publish: () => void;
}

/** Receives a snapshot under a temporary name, chunk by chunk. */
class SnapshotReceiver {
  readonly #options: SnapshotReceiverOptions;
  #loader: SnapshotLoader | null = null;
  #isLoaded = false;

  constructor(options: SnapshotReceiverOptions) {
    this.#options = options;
  }

  get info(): SnapshotInfo {
    return this.#options.info;
  }

  /** Writes a chunk that begins where the last one ended. Errors: `NoSpaceError`. */
  write(offset: number, bytes: Uint8Array): void {
    const { file, info } = this.#options;
    assert(this.#loader === null, "nothing comes in once it is read");
    assert(offset === file.size(), "a chunk begins where the last one ended");
    if (offset + bytes.length > info.byteLength) {
      throw new SnapshotDamagedError(`${file.path}: more came in than ${info.byteLength} bytes`);
    }
    file.append(bytes);
  }

  /** As of `SnapshotWriter`. */
  sync(done: (isDurable: boolean) => void): void {
    this.#options.file.sync(done);
  }

  /**
   * Reads, checks and decodes one slice more of what was received; the whole once it is there, null
   * before. Errors: `SnapshotDamagedError`.
   */
  loadSlice(): LoadedSnapshot | null {
    assert(!this.#isLoaded, "a snapshot is loaded once");
    try {
      this.#loader ??= this.#makeLoader();
      const loaded = this.#loader.step();
      this.#isLoaded = loaded !== null;
      return loaded;
    } catch (error) {
      // The peer runs a later version, which the handshake should have refused.
      if (error instanceof StartupError) throw new SnapshotDamagedError(error.message);
      throw error;
    }
  }

  /** As of `SnapshotWriter`; every other snapshot goes, for the log behind it is gone. */
  publish(): SnapshotInfo {
    assert(this.#isLoaded, "only a snapshot that could be loaded is published");
    this.#options.publish();
    return this.info;
  }

  abandon(): void {
    this.#options.file.abandon();
  }

  #makeLoader(): SnapshotLoader {
    const { clusterId, file, info, makeProjection } = this.#options;
    return new SnapshotLoader({ file, makeProjection, expected: { ...info, clusterId } });
  }
}
