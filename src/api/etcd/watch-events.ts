/**
 * Converts changes to etcd events. A revision that is too large to wait in a stream's queue keeps
 * only the positions of its changes, and reads them from the history while they are sent.
 */
import { assert } from "../../base/assert";
import { LazySequence, type Sequence } from "../../base/sequence";
import type { Key, Revision } from "../../model/types";
import type { PinnedRevision, WatchedChange, WatchMessage } from "../../model/watch";
import { keyToBytes, toEtcdKeyValue, toEtcdRevision } from "./mapping";
import type { Draft } from "./protocol/messages";

export type ChangesMessage = Extract<WatchMessage, { kind: "changes" }>;

type WatchResponse = Draft<"WatchResponse">;

const POSITION_BYTES = 8;
/** Several parts are encoded in chunks of this size, or of one larger event. */
const CHUNK_BYTES = 256 * 1024;

export class LargeRevision {
  /** Approximate memory of the positions. */
  waitingBytes = 0;
  readonly #parts: Sequence<number>[] = [];
  #partBytesMax = 0;
  #changeBytesMax = 0;
  /** The events of a single part, while they are being sent. */
  #events: Draft<"Event">[] | null = null;

  /** Call `release` whether or not it is sent. */
  constructor(
    readonly at: Revision,
    private readonly pin: PinnedRevision,
  ) {}

  get isEmpty(): boolean {
    return this.#parts.length === 0;
  }

  /** Approximate memory of what is encoded at a time. */
  get sendingBytes(): number {
    if (this.#parts.length === 1) return this.#partBytesMax;
    return Math.max(CHUNK_BYTES, this.#changeBytesMax);
  }

  add({ changes, source }: ChangesMessage, isWanted: (change: WatchedChange) => boolean): void {
    const positions = source.positions.filter((_, index) => {
      const change = changes[index];
      return change !== undefined && isWanted(change);
    });
    const [first] = positions;
    if (first === undefined) return;
    const { length } = positions;
    const isContiguous = positions.at(-1) === first + length - 1;
    this.#parts.push(isContiguous ? integersFrom(first, length) : positions);
    if (!isContiguous) this.waitingBytes += POSITION_BYTES * length;
    this.#partBytesMax = Math.max(this.#partBytesMax, source.bytes);
    this.#changeBytesMax = Math.max(this.#changeBytesMax, source.changeBytesMax);
  }

  /** Returns one response, or one for each part if the client accepts fragments. */
  toResponses(base: WatchResponse, acceptsFragments: boolean): WatchResponse[] {
    const parts = this.#parts;
    if (parts.length === 1) return [this.#toSingleResponse(base)];
    if (!acceptsFragments) return [{ ...base, events: this.#read(parts) }];
    const last = parts.length - 1;
    return parts.map((part, at) => ({ ...base, events: this.#read([part]), fragment: at < last }));
  }

  release(): void {
    this.#events = null;
    this.pin.release();
  }

  /**
   * One part is encoded faster at once. The response does not own its events, because the suspended
   * generators of an idle stream still refer to the last response.
   */
  #toSingleResponse(base: WatchResponse): WatchResponse {
    this.#events = [...this.#read(this.#parts)];
    const getEvents = () => this.#events ?? [...this.#read(this.#parts)];
    return {
      ...base,
      get events() {
        return getEvents();
      },
    };
  }

  #read(parts: readonly Sequence<number>[]): Sequence<Draft<"Event">> {
    return concatLazily(parts).map((position) => toEtcdEvent(this.pin.read(position), this.at));
  }
}

export const toEtcdEvent = (
  { item, key, previous }: WatchedChange,
  at: Revision,
): Draft<"Event"> => ({
  type: item === null ? "DELETE" : "PUT",
  kv: item === null ? tombstone(key, at) : toEtcdKeyValue(item),
  prev_kv: previous && toEtcdKeyValue(previous),
});

const tombstone = (key: Key, at: Revision): Draft<"KeyValue"> => ({
  key: keyToBytes(key),
  mod_revision: toEtcdRevision(at),
});

const integersFrom = (first: number, length: number): Sequence<number> =>
  new LazySequence(length, (index) => first + index);

function concatLazily(parts: readonly Sequence<number>[]): Sequence<number> {
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  // Access is sequential, so the search continues from the previous part.
  let partIndex = 0;
  let start = 0;
  return new LazySequence(length, (index) => {
    if (index < start) [partIndex, start] = [0, 0];
    for (;;) {
      const part = parts[partIndex];
      assert(part !== undefined, "the index lies within the parts");
      const element = part.at(index - start);
      if (element !== undefined) return element;
      start += part.length;
      partIndex++;
    }
  });
}

/** Approximate memory of an event beyond its key and values. */
const EVENT_BYTES = 64;

/** Returns the approximate memory of events. */
export function eventsBytes(events: Iterable<Draft<"Event">>): number {
  let bytes = 0;
  for (const { kv, prev_kv } of events) {
    bytes += EVENT_BYTES + (kv?.key?.length ?? 0) + (kv?.value?.length ?? 0);
    bytes += prev_kv?.value?.length ?? 0;
  }
  return bytes;
}
