/** Checks one watch against the model: every change arrives once, in order, in whole revisions. */
import type { KeySpan } from "../../../src/model/txn";
import { WATCHES } from "../check-names";
import type { Run } from "../run";

export interface Watched {
  readonly spans: readonly KeySpan[];
  /** null for the present. */
  readonly from: number | null;
  readonly wantsPrevious: boolean;
}

export class WatchCheck {
  /** Everything before this revision was delivered; null until a watch of the present starts. */
  next: number | null;
  /** The changes of a revision whose rest is still to come. */
  part: string[] | null = null;
  readonly #run: Run;
  readonly #watched: Watched;

  constructor(
    run: Run,
    watched: Watched,
    readonly name: string,
  ) {
    this.#run = run;
    this.#watched = watched;
    this.next = watched.from;
  }

  /** A watch of the present starts at `first`. That must be after the committed `floor`. */
  onStarted(first: number, floor: number): void {
    if (this.next !== null) return;
    this.next = first;
    if (first <= floor) this.violate(`starts at ${first}, although ${floor} was committed`);
  }

  /** `changes` are in the form of `changeText`. */
  onChanges(at: number, changes: readonly string[], more = false): void {
    const next = this.next ?? 0;
    if (at < next || (at > next && this.part !== null)) {
      this.violate(`receives revision ${at}, but ${next} is next`);
    }
    if (more && changes.length === 0) this.violate(`receives an empty part of revision ${at}`);
    this.#skipTo(at);
    const received = [...(this.part ?? []), ...changes];
    this.part = more ? received : null;
    if (more) return;
    const expected = this.#changesAt(at).sort().join();
    if (expected === "" || received.sort().join() !== expected) {
      this.violate(`receives ${received} for revision ${at}, not ${expected}`);
    }
    this.next = at + 1;
  }

  /** Progress means that everything up to `at` was delivered. */
  onProgress(at: number): void {
    const next = this.next ?? 0;
    if (this.part !== null || at < next - 1 || at > this.#run.order.model.present.revision) {
      this.violate(`receives progress up to ${at}, but ${next} is next`);
    }
    this.#skipTo(at + 1);
  }

  /** The watch restarts at the oldest revision that is retained. */
  onCompacted(oldest: number | undefined): void {
    const { compacted } = this.#run.order.model.present;
    if (this.next === null || oldest === undefined || this.next > compacted) {
      this.violate(`is refused revision ${this.next}, but only ${compacted} is compacted`);
    }
    this.next = oldest;
  }

  violate(detail: string): never {
    return this.#run.cluster.violate(WATCHES, `${this.name} ${detail}`);
  }

  /** No watched key has changed between the last delivered revision and `at`. */
  #skipTo(at: number): void {
    const first = Math.max(this.next ?? at, this.#run.origin.revision);
    for (let missed = first; missed < at; missed++) {
      if (this.#changesAt(missed).length > 0) this.violate(`never receives revision ${missed}`);
    }
    this.next = at;
  }

  #changesAt(at: number): string[] {
    const { spans, wantsPrevious } = this.#watched;
    return this.#run.order.model.changes.at(at, spans, wantsPrevious);
  }
}
