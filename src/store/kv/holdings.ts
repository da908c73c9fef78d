/**
 * Counts the leases, sessions and cached results of each owner, and their memory. The counts follow
 * from the replicated state, and no snapshot stores them.
 */
import type { Owner } from "../../model/account";
import type { CachedResult } from "./cached-result";

export const LEASE_BYTES = 400;
export const SESSION_BYTES = 400;
/** The memory of a cached result with an idempotency key of up to `SHORT_KEY_LENGTH` characters. */
export const RESULT_BYTES = 400;
const SHORT_KEY_LENGTH = 64;
/** What each increment, touch or nested transaction adds to a cached result. */
const RESULT_ITEM_BYTES = 16;

/** The memory of a cached result with this many increments, touches and nested transactions. */
export const estimateResult = (idempotencyKey: string, items: number): number =>
  RESULT_BYTES + Math.max(0, idempotencyKey.length - SHORT_KEY_LENGTH) + items * RESULT_ITEM_BYTES;

export function measureResult({ key, result }: CachedResult): number {
  const items = result.kind === "txn" ? result.path.length - 1 + (result.returned?.length ?? 0) : 0;
  return estimateResult(key, items);
}

export interface Holding {
  readonly leases: number;
  readonly sessions: number;
  /** Cached results, including those of sessions. */
  readonly results: number;
  readonly resultBytes: number;
}
type Counts = { -readonly [Field in keyof Holding]: number };

const noCounts = (): Counts => ({ leases: 0, sessions: 0, results: 0, resultBytes: 0 });
const NOTHING: Holding = noCounts();

export const measureHolding = ({ leases, resultBytes, sessions }: Holding): number =>
  leases * LEASE_BYTES + sessions * SESSION_BYTES + resultBytes;

export type HoldingsReader = Pick<Holdings, "byOwner" | "of" | "total">;

export class Holdings {
  readonly #total = noCounts();
  readonly #byOwner = new Map<Owner, Counts>();

  get total(): Holding {
    return this.#total;
  }

  /** The owners that hold anything, including removed accounts. */
  get byOwner(): ReadonlyMap<Owner, Holding> {
    return this.#byOwner;
  }

  of(owner: Owner): Holding {
    return this.#byOwner.get(owner) ?? NOTHING;
  }

  count(owner: Owner, kind: "leases" | "sessions", change: 1 | -1): void {
    const counts = this.#countsOf(owner);
    counts[kind] += change;
    this.#total[kind] += change;
    this.#dropIfEmpty(owner, counts);
  }

  countResult(cached: CachedResult, change: 1 | -1): void {
    const counts = this.#countsOf(cached.owner);
    const bytes = change * measureResult(cached);
    counts.results += change;
    counts.resultBytes += bytes;
    this.#total.results += change;
    this.#total.resultBytes += bytes;
    this.#dropIfEmpty(cached.owner, counts);
  }

  #countsOf(owner: Owner): Counts {
    const known = this.#byOwner.get(owner);
    if (known !== undefined) return known;
    const counts = noCounts();
    this.#byOwner.set(owner, counts);
    return counts;
  }

  #dropIfEmpty(owner: Owner, { leases, results, sessions }: Counts): void {
    if (leases + sessions + results === 0) this.#byOwner.delete(owner);
  }
}
