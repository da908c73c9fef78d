/** Breaks the memory of the state down by key prefix and by owner. */
import type { Sliced } from "../../base/sliced";
import type { OwnedUsage, PrefixQuery, StateUsage } from "../../model/usage";
import { type Holding, LEASE_BYTES, SESSION_BYTES } from "./holdings";
import { measureState } from "./memory-usage";
import { measurePrefixes } from "./prefix-usage";
import type { ReadView } from "./read-view";

/**
 * Measures the state at the view's revision. The totals exist only for the current state, so its
 * first step must run before another entry is applied.
 */
export function* measureUsage(view: ReadView, query: PrefixQuery): Sliced<StateUsage> {
  const { revision, state } = view;
  const { dataBytes, historyBytes, resultBytes } = measureState(state);
  const owned = measureOwner(state.holdings.total);
  // The data consists of keys, leases and results.
  const keyBytes = dataBytes - owned.leaseBytes - resultBytes;
  const total = { ...owned, keys: state.keyCount, keyBytes, historyBytes, resultBytes };
  const owners = new Map(
    Array.from(state.holdings.byOwner, ([owner, holding]) => [owner, measureOwner(holding)]),
  );
  return { revision, total, owners, ...(yield* measurePrefixes(view, query)) };
}

const measureOwner = ({ leases, resultBytes, results, sessions }: Holding): OwnedUsage => ({
  leases,
  leaseBytes: leases * LEASE_BYTES,
  sessions,
  results,
  resultBytes: resultBytes + sessions * SESSION_BYTES,
});
