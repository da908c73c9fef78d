/**
 * Stores term and vote in two slots that are overwritten in turn, so that a torn write leaves the
 * other one whole. A durable vote is copied to the other slot in the background, because a slot may
 * be damaged later. The slots also hold the incarnation and the log's durable mark.
 *
 * The newest durable mark stands behind the slots. It is written after each sync of the log, before
 * the sync is reported, and is not synced itself, because that would double the cost of a write: it
 * survives a killed process, but maybe not a power failure.
 */
import { assert } from "../../base/assert";
import { recordOfNumbers } from "../../codec/byte-writer";
import { FatalError } from "../../model/errors";
import type { HardState } from "../../model/types";
import { type File, type FileSystem, NoSpaceError } from "../ports";
import {
  encodePreamble,
  hasPreamble,
  PREAMBLE_BYTES,
  REPLACE_THIS_NODE,
  replaceFile,
  syncFailed,
  writeFailed,
} from "./data-files";
import {
  type DurableMark,
  decodeMark,
  decodeSlot,
  encodeSlot,
  initialSlot,
  type Slot,
} from "./hard-state-slot";
import { withReserve } from "./reserve";

const FORMAT = { magic: "BALSAHRD", version: 1 } as const;
export const HARD_STATE_FILE = "hard-state.balsa";

/** Each slot has a page of its own, for a torn write can spoil the whole page. Units: bytes. */
const PAGE_BYTES = 4096;
export const slotOffset = (place: number): number => PAGE_BYTES * (1 + place);
export const MARK_OFFSET = slotOffset(2);
const FILE_BYTES = slotOffset(3);

export class HardStateFile {
  /** What the next write will say: newer than the durable slot while one is waiting. */
  #next: Slot;
  /** Waiting for the next write; null when there is nothing new to write. */
  #waiting: (() => void)[] | null = null;
  /** The last written slot's bytes while its copy is due. */
  #uncopied: Uint8Array | null = null;
  #syncing = false;
  #failed = false;
  #whenIdle: (() => void) | null = null;
  /** The newest mark was found behind the slots alone, where a power failure may still take it. */
  #isMarkLoose = false;
  syncs = 0;

  private constructor(
    private readonly file: File,
    private readonly path: string,
    slot: Slot,
    /** Which of the two slots holds the durable state: 0 or 1. It is never the next one written. */
    private place: number,
    private readonly onFatal: (error: FatalError) => void,
    private readonly releaseReserve: () => boolean,
  ) {
    this.#next = slot;
  }

  /** Creates the file of a node that has never voted, durably. */
  static create(fileSystem: FileSystem): void {
    const bytes = new Uint8Array(FILE_BYTES);
    bytes.set(encodePreamble(FORMAT));
    bytes.set(encodeSlot(initialSlot), slotOffset(0));
    bytes.set(encodeSlot(initialSlot), slotOffset(1));
    replaceFile(fileSystem, HARD_STATE_FILE, [bytes]);
  }

  /** Errors: `FatalError` `hard_state_corrupted` when neither slot can be read. */
  static open(
    fileSystem: FileSystem,
    onFatal: (error: FatalError) => void,
    releaseReserve = () => false,
  ): HardStateFile {
    const path = fileSystem.describe(HARD_STATE_FILE);
    if (!fileSystem.exists(HARD_STATE_FILE)) throw unreadable(path, "the file is missing");
    const file = fileSystem.open(HARD_STATE_FILE, { create: false });
    const slots = [0, 1].map((place) => decodeSlot(file.read(slotOffset(place), PAGE_BYTES)));
    const newest = (slots[1]?.sequence ?? 0) > (slots[0]?.sequence ?? 0) ? 1 : 0;
    const slot = slots[newest];
    if (!slot || !hasPreamble(file.read(0, PREAMBLE_BYTES), FORMAT, path)) {
      file.close();
      throw unreadable(path, "both copies of term and vote are damaged");
    }
    const mark = decodeMark(file.read(MARK_OFFSET, PAGE_BYTES), slot.incarnation);
    const isNewer = mark !== null && mark.batch > slot.mark.batch;
    const found = isNewer ? { ...slot, mark } : slot;
    const hardState = new HardStateFile(file, path, found, newest, onFatal, releaseReserve);
    hardState.#isMarkLoose = isNewer;
    return hardState;
  }

  get slot(): Slot {
    return this.#next;
  }

  /** Whether everything it was told is durable. */
  get isDurable(): boolean {
    return !this.#syncing && this.#waiting === null;
  }

  /** Writes term and vote, and the mark of the last `note`; `done` is called once durable. */
  persist(hardState: HardState, done: () => void): void {
    const before = this.#next.hardState;
    assert(hardState.term >= before.term, "the term never goes back");
    assert(
      hardState.term > before.term ||
        before.votedFor === null ||
        before.votedFor === hardState.votedFor,
      "a vote is never changed within its term (Raft §5.2)",
    );
    this.#next = { ...this.#next, hardState };
    this.#waiting ??= [];
    this.#waiting.push(done);
    this.#write();
  }

  /** Writes the log's durable mark without a sync, and takes it along with the next slot. */
  note(mark: DurableMark): void {
    this.#next = { ...this.#next, mark };
    if (!this.#failed) this.#writeMark();
  }

  /**
   * Begins to write that nothing is forgotten any more, along with the log's mark: from here on
   * that is what a log cut short is held against.
   */
  clearForgotten(): void {
    if (this.#next.forgottenUpTo === null) return;
    this.#next = { ...this.#next, forgottenUpTo: null };
    this.repeatMark();
  }

  /** Begins to write the noted mark into a slot. */
  repeatMark(): void {
    this.#waiting ??= [];
    this.#write();
  }

  /** Tries again a write for which the disk had no room. */
  retry(): void {
    if (this.#waiting || this.#uncopied) this.#write();
  }

  /**
   * Changes and writes both slots, blocking: at start and at the end. Errors: `NoSpaceError`, and
   * it may be tried again; `FatalError` `fsync_failed`.
   */
  writeNow(change: Partial<Slot>): void {
    assert(!this.#syncing, "no write is under way");
    this.#next = { ...this.#next, ...change };
    const bytes = this.#encodeNext();
    try {
      for (let slots = 0; slots < 2; slots++) {
        this.file.write(slotOffset(1 - this.place), bytes);
        this.file.dataSync();
        this.syncs++;
        this.place = 1 - this.place;
      }
    } catch (error) {
      throw error instanceof NoSpaceError ? error : syncFailed(this.path, error);
    }
    this.place = 1 - this.place;
    // A file of an earlier version grows by this, while there still may be room.
    this.#writeMark();
  }

  /** Makes durable the mark that a start judges the log by. Blocking. Errors: as `writeNow`. */
  settleMark(): void {
    if (this.#isMarkLoose) this.writeNow({});
  }

  /** The last write of a store that closes. On a full disk the next start goes without it. */
  writeLast(): void {
    try {
      withReserve(this.releaseReserve, () => this.writeNow({}));
    } catch (error) {
      if (!(error instanceof NoSpaceError)) throw error;
    }
  }

  /** Calls back once no write is under way or due. Never after a failure. */
  whenIdle(callback: () => void): void {
    this.#whenIdle = callback;
    this.#write();
  }

  close(): void {
    this.#failed = true;
    this.file.close();
  }

  #write(): void {
    if (this.#syncing || this.#failed) return;
    if (this.#waiting) {
      const waiting = this.#waiting;
      this.#waiting = null;
      const bytes = this.#encodeNext();
      this.#writeSlot(bytes, {
        done: () => {
          this.place = 1 - this.place;
          this.#uncopied = waiting.length > 0 ? bytes : null;
          for (const done of waiting) done();
        },
        undo: () => {
          this.#waiting = [...waiting, ...(this.#waiting ?? [])];
        },
      });
    } else if (this.#uncopied) {
      const bytes = this.#uncopied;
      this.#uncopied = null;
      this.#writeSlot(bytes, {
        done: () => {},
        undo: () => {
          this.#uncopied = bytes;
        },
      });
    } else this.#settle();
  }

  /** Also when the disk is full: a store that closes does not wait for room. */
  #settle(): void {
    const callback = this.#whenIdle;
    this.#whenIdle = null;
    callback?.();
  }

  /** Writes the slot that does not hold the durable state; `undo` is called on a full disk. */
  #writeSlot(bytes: Uint8Array, then: { readonly done: () => void; readonly undo: () => void }) {
    const write = () => this.file.write(slotOffset(1 - this.place), bytes);
    try {
      withReserve(this.releaseReserve, write);
    } catch (error) {
      if (!(error instanceof NoSpaceError)) {
        this.#fail(writeFailed(this.path, error));
        return;
      }
      then.undo();
      this.#settle();
      return;
    }
    this.#syncing = true;
    this.file.startDataSync((error) => {
      this.#syncing = false;
      if (this.#failed) return;
      if (error instanceof NoSpaceError) {
        then.undo();
        if (this.releaseReserve()) this.#write();
        else this.#settle();
        return;
      }
      if (error) {
        this.#fail(syncFailed(this.path, error));
        return;
      }
      this.syncs++;
      then.done();
      this.#write();
    });
  }

  #writeMark(): void {
    const { incarnation, mark } = this.#next;
    try {
      // As `decodeMark` reads it: with the start that has written it.
      this.file.write(MARK_OFFSET, recordOfNumbers([incarnation, mark.batch, mark.index]));
    } catch (error) {
      // The slots repeat it a moment later.
      if (!(error instanceof NoSpaceError)) this.#fail(writeFailed(this.path, error));
    }
  }

  #encodeNext(): Uint8Array {
    this.#next = { ...this.#next, sequence: this.#next.sequence + 1 };
    return encodeSlot(this.#next);
  }

  #fail(error: FatalError): void {
    this.#failed = true;
    this.onFatal(error);
  }
}

function unreadable(path: string, reason: string): FatalError {
  return new FatalError("hard_state_corrupted", `${path}: ${reason}, a vote may be forgotten`, {
    file: path,
    nextStep: REPLACE_THIS_NODE,
  });
}
