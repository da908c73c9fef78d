/**
 * A file on the simulated disk. It has a cache image, which processes read, and a durable image. A
 * sync copies writes to the durable image. A power loss keeps, drops or tears each unsynced sector
 * independently.
 */

/** The unit of a disk write. A sector is written atomically unless it is torn. */
export const SECTOR_BYTES = 512;

/** Returns a random number in [0, 1). */
export type Random = () => number;

interface Write {
  readonly position: number;
  readonly bytes: Uint8Array;
}

/** The writes to a dirty sector that survive a power loss: some whole, then part of the next. */
interface SectorOutcome {
  versions: number;
  tornBytes: number;
}

/** A growable, zero-filled byte buffer. */
class Image {
  #bytes: Uint8Array = new Uint8Array(0);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  resize(size: number): void {
    if (size > this.#bytes.length) {
      const grown = new Uint8Array(Math.max(size, this.#bytes.length * 2));
      grown.set(this.#bytes.subarray(0, this.#size));
      this.#bytes = grown;
    }
    if (size < this.#size) this.#bytes.fill(0, size, this.#size);
    this.#size = size;
  }

  write(position: number, bytes: Uint8Array): void {
    if (position + bytes.length > this.#size) this.resize(position + bytes.length);
    this.#bytes.set(bytes, position);
  }

  /** Like `write`, but never beyond the end. */
  overwrite(position: number, bytes: Uint8Array): void {
    const availableBytes = this.#size - position;
    if (availableBytes > 0) this.#bytes.set(bytes.subarray(0, availableBytes), position);
  }

  read(position: number, length: number): Uint8Array {
    return this.#bytes.slice(position, Math.min(this.#size, position + length));
  }

  flip(offset: number, bit: number): void {
    this.#bytes[offset] = (this.#bytes[offset] ?? 0) ^ (1 << bit);
  }
}

export class StoredFile {
  #cache = new Image();
  #durable = new Image();
  /** Unsynced writes, oldest first. */
  #unsynced: Write[] = [];
  /** Number of writes removed from `#unsynced`. */
  #settled = 0;

  get size(): number {
    return this.#cache.size;
  }

  /** Number of writes so far. A sync records it to identify the writes that it covers. */
  get written(): number {
    return this.#settled + this.#unsynced.length;
  }
  /** Writes that no longer wait for a sync. Invariant: `settled <= written`. */
  get settled(): number {
    return this.#settled;
  }

  /** Reads from the durable image. */
  readDurable(position: number, length: number): Uint8Array {
    return this.#durable.read(position, length);
  }

  /** Returns a copy of the file without its unsynced writes. */
  durableCopy(): StoredFile {
    const copy = new StoredFile();
    const bytes = this.#durable.read(0, this.#durable.size);
    copy.#cache.write(0, bytes);
    copy.#durable.write(0, bytes);
    return copy;
  }

  read(position: number, length: number): Uint8Array {
    return this.#cache.read(position, length);
  }

  write(position: number, bytes: Uint8Array): void {
    this.#cache.write(position, bytes);
    this.#unsynced.push({ position, bytes: bytes.slice() });
  }

  /** Completes a sync, making the first `written` writes durable. */
  settle(written: number): void {
    for (const { position, bytes } of this.#take(written)) this.#durable.write(position, bytes);
  }

  /**
   * Fails a sync. As on Linux, the writes that it covered never reach the disk, but they remain
   * readable and the next sync succeeds.
   */
  lose(written: number): void {
    this.#take(written);
  }

  /** Simulates a power loss. Each unsynced sector, and the length, is kept, dropped or torn. */
  crash(random: Random): void {
    const writes = this.#take(this.written);
    const keepChance = drawKeepProbability(random);
    const outcomes = drawOutcomes(writes, keepChance, random);
    this.#durable.resize(drawSize(this.#durable.size, writes, keepChance, random));
    for (const sectorWrite of writes.flatMap(splitBySector)) {
      const outcome = outcomes.get(sectorIndex(sectorWrite));
      if (!outcome) continue;
      if (outcome.versions > 0) {
        outcome.versions--;
        this.#durable.overwrite(sectorWrite.position, sectorWrite.bytes);
      } else {
        this.#durable.overwrite(
          sectorWrite.position,
          sectorWrite.bytes.subarray(0, outcome.tornBytes),
        );
        outcome.tornBytes = 0;
      }
    }
    this.#cache = new Image();
    this.#cache.write(0, this.#durable.read(0, this.#durable.size));
  }

  /** Flips one bit in both images. */
  flipBit(offset: number, bit: number): void {
    this.#cache.flip(offset, bit);
    this.#durable.flip(offset, bit);
  }

  /** Truncates the file to `size` bytes. */
  cut(size: number): void {
    this.settle(this.written);
    this.#cache.resize(Math.min(size, this.#cache.size));
    this.#durable.resize(Math.min(size, this.#durable.size));
  }

  #take(written: number): Write[] {
    const taken = this.#unsynced.splice(0, Math.max(0, written - this.#settled));
    this.#settled += taken.length;
    return taken;
  }
}

/** Draws a probability that is often 0 or 1, so that losing all or nothing is common. */
export function drawKeepProbability(random: Random): number {
  const draw = random();
  if (draw < 0.2) return 0;
  return draw < 0.4 ? 1 : random();
}

function drawOutcomes(
  writes: readonly Write[],
  keepChance: number,
  random: Random,
): Map<number, SectorOutcome> {
  const versions = new Map<number, number>();
  for (const sectorWrite of writes.flatMap(splitBySector)) {
    versions.set(sectorIndex(sectorWrite), (versions.get(sectorIndex(sectorWrite)) ?? 0) + 1);
  }
  const outcomes = new Map<number, SectorOutcome>();
  for (const [sector, count] of versions) {
    if (random() < keepChance) outcomes.set(sector, { versions: count, tornBytes: 0 });
    else if (keepChance > 0 && random() < 0.3) {
      const tornBytes = Math.floor(random() * SECTOR_BYTES);
      outcomes.set(sector, { versions: Math.floor(random() * count), tornBytes });
    }
  }
  return outcomes;
}

/** The length is separate metadata, so it can survive without the data, and vice versa. */
function drawSize(
  durable: number,
  writes: readonly Write[],
  keepChance: number,
  random: Random,
): number {
  let size = durable;
  for (const { position, bytes } of writes) {
    if (random() < keepChance) size = Math.max(size, position + bytes.length);
  }
  return size;
}

const sectorIndex = ({ position }: Write): number => Math.floor(position / SECTOR_BYTES);

function splitBySector({ position, bytes }: Write): Write[] {
  const sectorWrites: Write[] = [];
  const end = position + bytes.length;
  for (let at = position; at < end;) {
    const next = Math.min(end, (Math.floor(at / SECTOR_BYTES) + 1) * SECTOR_BYTES);
    sectorWrites.push({ position: at, bytes: bytes.subarray(at - position, next - position) });
    at = next;
  }
  return sectorWrites;
}
