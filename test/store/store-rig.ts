/** A store on a simulated disk, with a model of everything that it reported as durable. */
import { expect } from "bun:test";
import { encodeEntry } from "../../src/codec/entries";
import type { FatalError } from "../../src/model/errors";
import {
  clusterId,
  diskId,
  type HardState,
  initialConfiguration,
  type LogEntry,
  logIndex,
  nodeId,
  type Term,
  term,
} from "../../src/model/types";
import {
  type OpenedStore,
  openStore,
  type StoreOptions,
} from "../../src/store/directory/open-store";
import type { StoreLimits } from "../../src/store/limits";
import { FakeClock } from "../support/fake-clock";
import { CrashRig } from "./crash-rig";

/** Small enough that a few appends cause rolls, growth and eviction. */
export const tinyLimits: Partial<StoreLimits> = {
  segmentBytesMax: 4096,
  preallocateBytes: 1024,
  largeBatchBytes: 1500,
  reserveBytes: 2048,
  markEveryBytes: 3000,
};

export const founders = initialConfiguration(
  [1, 2, 3].map((id) => ({
    id: nodeId(id),
    peerAddress: `127.0.0.1:908${id}`,
    diskId: null,
  })),
);

/** An append that the store accepted. */
interface Batch {
  readonly entries: readonly LogEntry[];
  readonly generation: number;
}

let versions = 0;
/** Creates entries from `first` on, each with unique content. */
export function makeEntries(first: number, count: number, bytes = 40): LogEntry[] {
  return Array.from({ length: count }, (_, place) => {
    const command = new Uint8Array(Math.max(4, bytes)).fill(versions % 251);
    new DataView(command.buffer).setUint32(0, ++versions);
    const index = logIndex(first + place);
    return encodeEntry({ kind: "command", command }, { index, term: term(1), timeMs: 1 });
  });
}

export class StoreRig extends CrashRig {
  clock = new FakeClock();
  fatal: FatalError[] = [];
  /**
   * Set by tests that corrupt durable data. The store may then lose it, but must report the loss.
   */
  isDamaged = false;
  /** The log as it was when the store was opened, then every append since. */
  #recovered: readonly Uint8Array[] = [];
  #batches: Batch[] = [];
  /** How many of `#batches` were reported durable. */
  #durableBatches = 0;
  #generation = 0;
  /** The last durable vote, followed by all newer ones. */
  #votes: HardState[] = [{ term: term(0), votedFor: null }];

  constructor(private readonly limits: Partial<StoreLimits> = tinyLimits) {
    super();
  }

  /** Opens the store and checks the recovered data against the model. */
  open(options: Partial<StoreOptions> = {}): OpenedStore {
    this.clock = new FakeClock();
    this.fatal = [];
    this.hasDied = false;
    const opened = openStore(this.disk.mount(this.clock), {
      nodeId: nodeId(1),
      clusterId: clusterId("c"),
      founders,
      generateDiskId: () => diskId("d"),
      onDurable: (lastIndex, generation) => this.#onDurable(lastIndex, generation),
      onFatal: (error) => this.fatal.push(error),
      limits: this.limits,
      nowMs: () => this.clock.nowMs(),
      ...options,
    });
    const records = this.records(opened);
    if (!this.isDamaged) this.#expectPromised(opened, records);
    this.#recovered = records;
    this.#batches = [];
    this.#durableBatches = 0;
    this.#votes = [opened.recovered.hardState];
    return opened;
  }

  /** Resizes the disk so that `bytes` are free. */
  leaveRoom(bytes: number): void {
    let used = 0;
    for (const name of this.disk.list()) used += this.disk.file(name).size;
    this.disk.capacityBytes = used + bytes;
  }

  /** All records of the log, read back. */
  records({ store }: OpenedStore): Uint8Array[] {
    if (store.lastIndex === store.baseIndex) return [];
    return store
      .read(logIndex(store.baseIndex + 1), store.lastIndex, Number.POSITIVE_INFINITY)
      .map((entry) => entry.record.slice());
  }

  /** Appends `count` entries from `first` on, by default at the end of the log. */
  append({ store }: OpenedStore, count: number, options: { first?: number; bytes?: number } = {}) {
    const first = options.first ?? store.lastIndex + 1;
    if (first <= store.lastIndex) this.#generation++;
    const entries = makeEntries(first, count, options.bytes);
    const batch = { entries, generation: this.#generation };
    this.#batches.push(batch);
    try {
      store.append(entries, { generation: this.#generation, commitIndex: logIndex(0) });
    } catch (error) {
      // If the process died during the append, the entries may still reach the disk.
      if (!this.hasDied) this.#batches.pop();
      throw error;
    }
  }

  /** Returns an unused term. */
  get nextTerm(): Term {
    return term((this.#votes.at(-1)?.term ?? 0) + 1);
  }

  /** Moves to the next term with a vote. */
  vote({ store }: OpenedStore, votedFor: number): void {
    const hardState = { term: this.nextTerm, votedFor: nodeId(votedFor) };
    this.#votes.push(hardState);
    store.persistHardState(hardState, () => {
      this.#votes = this.#votes.slice(this.#votes.indexOf(hardState));
    });
  }

  close({ store }: OpenedStore): void {
    let closed = false;
    store.close(() => {
      closed = true;
    });
    this.clock.run();
    expect(closed).toBe(true);
  }

  #onDurable(lastIndex: number, generation: number): void {
    const place = this.#batches.findLastIndex(
      (batch) => batch.generation === generation && batch.entries.at(-1)?.index === lastIndex,
    );
    expect(place).toBeGreaterThanOrEqual(this.#durableBatches);
    this.#durableBatches = place + 1;
  }

  /** Checks that the log and vote are states from the model and include everything durable. */
  #expectPromised(opened: OpenedStore, records: readonly Uint8Array[]): void {
    expect(opened.recovered.lostUpTo).toBe(null);
    expect(this.#votes).toContainEqual(opened.recovered.hardState);
    const found = records.map(fingerprint).join();
    const possible: string[] = [];
    let log = [...this.#recovered];
    this.#batches.forEach(({ entries }, place) => {
      if (place >= this.#durableBatches) possible.push(log.map(fingerprint).join());
      for (const entry of entries) {
        log = [...log.slice(0, entry.index - 1), entry.record];
        if (place >= this.#durableBatches) possible.push(log.map(fingerprint).join());
      }
    });
    possible.push(log.map(fingerprint).join());
    if (!possible.includes(found)) {
      throw new Error(`recovered ${records.length} records that are no log it has promised`);
    }
  }
}

const fingerprint = (record: Uint8Array): string => String(Bun.hash(record));
