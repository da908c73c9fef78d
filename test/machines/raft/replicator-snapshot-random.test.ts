/**
 * Sends a snapshot over a faulty network: messages are lost, duplicated and delayed, links break,
 * and the peer loses data. Once the faults stop, the peer must have the whole file in order.
 */
import { expect, test } from "bun:test";
import { compact } from "../../../src/machines/raft/log-shape";
import { logIndex } from "../../../src/model/types";
import { type SeededRandom, seededRandom } from "../../support/seeded-random";
import { logOf, snapshotAt } from "./raft-fixtures";
import { ReplicatorDriver, type Sent } from "./replicator-driver";

const BASE = 4;
const log = compact(logOf(1, 1, 1, 1, 1, 1), logIndex(BASE));

/** Takes chunks in order, as the follower's rule does. */
class Peer {
  receivedBytes = 0;
  takenChunks = 0;
  take(offset: number, byteLength: number): number {
    if (offset === this.receivedBytes) {
      this.receivedBytes += byteLength;
      this.takenChunks += 1;
    }
    return this.receivedBytes;
  }
}

class Transfer {
  readonly peer = new Peer();
  readonly snapshot;
  readonly #driver: ReplicatorDriver;
  readonly #seeded: SeededRandom;
  /** Messages in flight in either direction. */
  #sent: Sent[] = [];
  #answers: (() => readonly Sent[])[] = [];

  constructor(seeded: SeededRandom) {
    this.#seeded = seeded;
    const { below } = seeded;
    this.snapshot = snapshotAt([5, 1], { byteLength: 1 + below(200) });
    const window = { snapshotChunkBytes: 1 + below(20), snapshotChunksMax: 1 + below(4) };
    this.#driver = new ReplicatorDriver(log, window, this.snapshot);
    this.#note(this.#driver.beat().sent);
  }

  get isOver(): boolean {
    return this.#driver.state === "replicate";
  }

  /** Runs one heartbeat and its consequences. `isBad` enables network faults. */
  beat({ isBad }: { readonly isBad: boolean }): void {
    const { below } = this.#seeded;
    if (isBad && below(20) === 0) this.peer.receivedBytes = 0;
    if (isBad && below(20) === 0) {
      this.#sent = [];
      this.#answers = [];
      this.#note(this.#driver.lose().sent);
    }
    this.#note(this.#driver.beat().sent);
    const rounds = isBad ? below(4) : 100;
    for (let round = 0; round < rounds; round++) {
      for (const sent of this.#drawn(this.#sent.splice(0), isBad)) this.#deliver(sent);
      for (const answer of this.#drawn(this.#answers.splice(0), isBad)) this.#note(answer());
    }
  }

  #drawn<T>(sent: readonly T[], isBad: boolean): readonly T[] {
    if (!isBad) return sent;
    const { below } = this.#seeded;
    return sent.flatMap((one) => (below(3) === 0 ? [] : below(5) === 0 ? [one, one] : [one]));
  }

  #note(sent: readonly Sent[]): void {
    this.#sent.push(...sent);
    const { window } = this.#driver;
    const { transfer } = this.#driver.progress;
    if (transfer === null) return;
    const inFlight = transfer.sentBytes - transfer.acknowledgedBytes;
    expect(inFlight).toBeGreaterThanOrEqual(0);
    expect(inFlight).toBeLessThanOrEqual(window.snapshotChunksMax * window.snapshotChunkBytes);
    expect(transfer.sentBytes).toBeLessThanOrEqual(this.snapshot.byteLength);
  }

  #deliver(sent: Sent): void {
    const driver = this.#driver;
    if (sent[0] === "chunk") {
      const [, offset, byteLength] = sent;
      const received = this.peer.take(offset, byteLength);
      this.#answers.push(() => driver.receive(this.snapshot, received).sent);
      return;
    }
    const [prev] = sent;
    const isWhole = this.peer.receivedBytes === this.snapshot.byteLength;
    this.#answers.push(() => (isWhole ? driver.accept(5) : driver.reject(prev, [1, null])).sent);
  }
}

test("a snapshot transfer completes under random network faults", () => {
  const seeded = seededRandom("snapshot transfer");
  for (let life = 0; life < 300; life++) {
    const transfer = new Transfer(seeded);
    const badBeats = seeded.below(60);
    for (let beat = 0; beat < badBeats && !transfer.isOver; beat++) transfer.beat({ isBad: true });
    for (let beat = 0; beat < 100 && !transfer.isOver; beat++) transfer.beat({ isBad: false });
    expect(transfer.isOver).toBe(true);
    expect(transfer.peer.receivedBytes).toBe(transfer.snapshot.byteLength);
  }
});
