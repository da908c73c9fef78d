/** Finds the leased keys, from which both the locks and the instances of services follow. */
import { useSignal } from "@preact/signals";
import { useMemo, useRef } from "preact/hooks";
import { mayOperate, mayRead } from "../../../client/admin/own-rights";
import { nowMs } from "../live/clock";
import { NO_LEASES, PAGES_PER_REFRESH, PAGES_PER_STEP, scanLeases } from "../live/lease-scan";
import { formatCount } from "../view/formats";
import { collectLeasedKeys, hasUnlistedKeys, locksAmong } from "../view/leases";
import { Action, describeSearch, ScanStatus } from "./key-rows";
import { LeasesPanel } from "./leases-panel";
import { LocksPanel } from "./locks-panel";
import { usePage } from "./page-context";
import { useKeyNames } from "./use-key-names";
import { useRead } from "./use-read";

const REFRESH_MS = 1_000;
const SCAN_PACE_MS = 350;

export function CoordinationPanels() {
  const { cluster } = usePage();
  const rights = cluster.rights.value;
  const turn = Math.floor(nowMs.value / REFRESH_MS);
  const mayList = rights !== null && mayOperate(rights);
  const steps = useSignal(1);
  const last = useRef({ ...NO_LEASES, pagesMax: 0 });
  const leases = useRead(mayList ? `leases ${steps.value}` : null, turn, async () => {
    const [before, pagesMax] = [last.current, steps.peek() * PAGES_PER_STEP];
    const isRefresh = before.pagesMax === pagesMax;
    const from = isRefresh ? before : { ...before, next: before.stoppedAt ?? before.next };
    const count = isRefresh ? PAGES_PER_REFRESH : pagesMax;
    const scan = await scanLeases(cluster.client().leases, from, count, pagesMax);
    last.current = { ...scan, pagesMax };
    return scan;
  });
  const listed = mayList ? leases.body : undefined;
  // Listing leases is the cheaper way to find leased keys, but it returns only their first keys.
  const needsScan = !mayList || listed?.items.some(hasUnlistedKeys);
  const scan = useKeyNames(needsScan ? "" : null, { paceMs: mayList ? REFRESH_MS : SCAN_PACE_MS });
  const scanned = needsScan ? scan.body : undefined;
  const keys = useMemo(
    () => (listed ?? scanned) && collectLeasedKeys(listed?.items, scanned?.items ?? []),
    [listed, scanned],
  );
  const items = useMemo(
    () => keys && locksAmong(keys).filter((name) => rights && mayRead(rights, `${name}/`)),
    [keys, rights],
  );
  const isTruncated = Boolean(listed?.stoppedAt || (needsScan && scanned?.remaining.length !== 0));
  const failure = (mayList ? leases.failure : null) ?? (needsScan ? scan.failure : null);
  return (
    <>
      <LocksPanel names={{ body: items && { items, isTruncated }, failure }} turn={turn} />
      <LeasesPanel keys={{ body: keys, failure }} leases={listed?.items}>
        {listed?.stoppedAt && (
          <p class="aside scan-status">
            Read {formatCount(listed.items.length)} leases so far, so counts may be too low.
            <Action label="Continue" onClick={() => (steps.value += 1)} />
          </p>
        )}
        {needsScan && <ScanStatus names={scan} covered={`${describeSearch(scan)} for leases`} />}
        {rights !== null && !mayList && (
          <p class="aside">This account is not allowed to list leases, so only keys are shown.</p>
        )}
      </LeasesPanel>
    </>
  );
}
