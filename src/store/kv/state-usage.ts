/** Breaks the memory of the state down by key prefix and by owner. */
import type { Sliced } from "../../base/sliced";
import type { Owner } from "../../model/account";
import { NO_LEASE } from "../../model/types";
import type { OwnedUsage, PrefixQuery, StateUsage } from "../../model/usage";
import { LEASE_BYTES, RESULT_BYTES } from "./holdings";
import type { KvState } from "./kv-state";
import { measureState } from "./memory-usage";
import { measurePrefixes } from "./prefix-usage";
import type { ReadView } from "./read-view";

const LEASES_PER_STEP = 256;

/** The totals and the prefixes describe the view's revision. The owners are measured afterwards. */
export function* measureUsage(view: ReadView, query: PrefixQuery): Sliced<StateUsage> {
  const { revision, state } = view;
  const { dataBytes, historyBytes, resultBytes } = measureState(state);
  const leaseBytes = state.leases.size * LEASE_BYTES;
  const total = {
    keys: state.keyCount,
    keyBytes: dataBytes - leaseBytes - resultBytes,
    historyBytes,
    leases: state.leases.size,
    leaseBytes,
    sessions: state.sessions.size,
    results: state.cachedResults.size + state.sessions.resultCount,
    resultBytes,
  };
  const { prefixes, selected } = yield* measurePrefixes(view, query);
  return { revision, total, selected, prefixes, owners: yield* measureOwners(state) };
}

type Tally = { -readonly [Field in keyof OwnedUsage]: number };

function* measureOwners(state: KvState): Sliced<ReadonlyMap<Owner, OwnedUsage>> {
  const owners = new Map<Owner, Tally>();
  const tallyOf = (owner: Owner): Tally => {
    let tally = owners.get(owner);
    if (tally === undefined) {
      tally = { leases: 0, leaseBytes: 0, sessions: 0, results: 0, resultBytes: 0 };
      owners.set(owner, tally);
    }
    return tally;
  };
  for (let after = NO_LEASE, hasMore = true; hasMore; ) {
    const { ids, more } = state.leases.list({ after, limit: LEASES_PER_STEP });
    for (const id of ids) {
      const tally = tallyOf(state.leases.get(id)?.owner ?? null);
      tally.leases++;
      tally.leaseBytes += LEASE_BYTES;
      after = id;
    }
    hasMore = more;
    yield ids.length;
  }
  for (const { owner, results } of state.sessions.view()) {
    const tally = tallyOf(owner);
    tally.sessions++;
    tally.results += results.length;
    tally.resultBytes += (1 + results.length) * RESULT_BYTES;
    yield 1;
  }
  for (const { owner } of state.cachedResults.view()) {
    const tally = tallyOf(owner);
    tally.results++;
    tally.resultBytes += RESULT_BYTES;
    yield 1;
  }
  return owners;
}
