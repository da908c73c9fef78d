/**
 * Reads the whole state again, a part at a time, and holds it against the running hash, which was
 * made of each item when it was written: so a byte that changed in memory shows, although nobody
 * has touched its item since.
 *
 * Entries are applied between two parts. The hash of the items that were read follows each change
 * of one of them, so nothing need be kept for the scrub, and at its end it is the hash of them all.
 */
import { MalformedError } from "../../codec/byte-reader";
import { FatalError } from "../../model/errors";
import type { KvState } from "./kv-state";
import type { RememberedAnswer } from "./remembered-answer";
import { HashSum, hashAnswer } from "./state-hash";

/** What an item, a free slot and an answer take beside their bytes, in bytes hashed meanwhile. */
const ITEM_COST = 1024;
const FREE_SLOT_COST = 16;
const ANSWER_COST = 1024;

/** Its disk is not to be doubted: no snapshot of a state that has changed so is ever finished. */
export const memoryCorrupted = (): FatalError =>
  new FatalError("memory_corrupted", "the state in memory is not what was written there", {
    nextStep:
      "start the node again: it reads its state from its disk; if this comes back, test the " +
      "memory of this machine",
  });

export type ScrubResult = "more" | "end" | "damaged";

/** The answers as they were when all items had been read. */
interface AnswersLeft {
  readonly answers: Iterator<RememberedAnswer>;
  readonly expected: HashSum;
  readonly read: HashSum;
}

export class StateScrub {
  #left: AnswersLeft | null = null;

  constructor(readonly state: KvState) {}

  /** Reads about `bytes` more. What follows the end is the next scrub. */
  read(bytes: number): ScrubResult {
    try {
      return this.#left === null ? this.#readItems(bytes) : this.#readAnswers(bytes, this.#left);
    } catch (error) {
      if (error instanceof MalformedError) return "damaged";
      throw error;
    }
  }

  #readItems(bytes: number): ScrubResult {
    const { answers, hash, versions } = this.state;
    if (hash.isRead) hash.readAgain(versions.lastSlot);
    for (let left = bytes; left > 0 && !hash.isRead; ) {
      const slot = hash.nextToRead;
      if (!versions.isKept(slot)) {
        hash.pass();
        left -= FREE_SLOT_COST;
        continue;
      }
      const item = versions.open(slot);
      left -= ITEM_COST + item.byteLength;
      hash.read(item);
      if (!versions.isSound(slot, item)) return "damaged";
    }
    if (!hash.isRead) return "more";
    if (!hash.isTrue) return "damaged";
    const expected = hash.answers.copy();
    this.#left = { answers: answers.cut()[Symbol.iterator](), expected, read: new HashSum() };
    return "more";
  }

  #readAnswers(bytes: number, { answers, expected, read }: AnswersLeft): ScrubResult {
    for (let left = bytes; left > 0; left -= ANSWER_COST) {
      const next = answers.next();
      if (next.done) {
        this.#left = null;
        return read.equals(expected) ? "end" : "damaged";
      }
      read.add(hashAnswer(next.value));
    }
    return "more";
  }
}
