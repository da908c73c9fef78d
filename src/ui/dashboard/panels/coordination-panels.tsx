/**
 * Shows the locks and the leases. Both panels are derived from the keys that have a lease.
 *
 * Those keys have two sources. The list of leases is the cheaper one, but it needs an operator's
 * rights and names only the first keys of each lease. Where that is not enough, a scan of the
 * readable keys finds the rest.
 */
import { useMemo } from "preact/hooks";
import { mayOperate, mayRead } from "../../../client/admin/own-rights";
import { nowMs } from "../live/clock";
import { isComplete } from "../live/key-scan";
import { formatCount } from "../view/formats";
import { collectLeasedKeys, hasUnlistedKeys, locksAmong } from "../view/leases";
import { Action, describeSearch, ScanStatus } from "./key-rows";
import { LeasesPanel } from "./leases-panel";
import { LocksPanel } from "./locks-panel";
import { usePage } from "./page-context";
import { type KeyNames, useKeyNames } from "./use-key-names";
import { type Leases, useLeases } from "./use-leases";

const REFRESH_MS = 1_000;
/** Before a key scan repeats, it waits this long for each request that it sent. */
const EXTRA_SCAN_PACE_MS = 1_000;
/** The wait is shorter if the view does not also poll the list of leases. */
const SOLE_SCAN_PACE_MS = 350;

export function CoordinationPanels() {
  const rights = usePage().cluster.rights.value;
  const mayListLeases = rights !== null && mayOperate(rights);
  const refreshTick = Math.floor(nowMs.value / REFRESH_MS);

  // A source is null while it is not used.
  const leases = useLeases(mayListLeases, refreshTick);
  const keyScan = useKeyScanIfNeeded(leases);
  const failure = leases?.failure ?? keyScan?.failure ?? null;
  const hasUnreadLeases = Boolean(leases?.body?.stoppedAt);
  const hasUnreadKeys = keyScan !== null && !isComplete(keyScan.body);

  const listedLeases = leases?.body?.items;
  const scannedKeys = keyScan?.body?.items;
  const leasedKeys = useMemo(() => {
    const isLoading = listedLeases === undefined && scannedKeys === undefined;
    return isLoading ? undefined : collectLeasedKeys(listedLeases, scannedKeys ?? []);
  }, [listedLeases, scannedKeys]);
  const lockNames = useMemo(() => {
    if (leasedKeys === undefined || rights === null) return undefined;
    return locksAmong(leasedKeys).filter((name) => mayRead(rights, `${name}/`));
  }, [leasedKeys, rights]);

  return (
    <>
      <LocksPanel
        names={{ body: lockNames, failure }}
        isTruncated={hasUnreadLeases || hasUnreadKeys}
        turn={refreshTick}
      />
      <LeasesPanel keys={{ body: leasedKeys, failure }} leases={listedLeases}>
        {leases && <LeaseListStatus leases={leases} />}
        {keyScan && (
          <ScanStatus names={keyScan} covered={`${describeSearch(keyScan)} for leases`} />
        )}
        {rights !== null && !mayListLeases && (
          <p class="aside">This account is not allowed to list leases, so only keys are shown.</p>
        )}
      </LeasesPanel>
    </>
  );
}

/** Scans the readable keys if there is no list of leases, or if that list omits keys. */
function useKeyScanIfNeeded(leases: Leases | null): KeyNames | null {
  const isSoleSource = leases === null;
  const isNeeded = isSoleSource || leases.body?.items.some(hasUnlistedKeys);
  const paceMs = isSoleSource ? SOLE_SCAN_PACE_MS : EXTRA_SCAN_PACE_MS;
  const keyScan = useKeyNames(isNeeded ? "" : null, { isAlwaysLive: true, paceMs });
  return isNeeded ? keyScan : null;
}

/** Offers to continue a list of leases that has stopped at its limit. */
function LeaseListStatus({ leases: { body, loadMore } }: { leases: Leases }) {
  if (!body?.stoppedAt) return null;
  return (
    <p class="aside scan-status">
      Read {formatCount(body.items.length)} leases so far, so counts may be too low.
      <Action label="Continue" onClick={loadMore} />
    </p>
  );
}
