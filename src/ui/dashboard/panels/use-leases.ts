/** Lists the leases in steps of 10,000, and keeps the list current. */
import { useSignal } from "@preact/signals";
import { useRef } from "preact/hooks";
import {
  type LeaseScan,
  NO_LEASES,
  PAGES_PER_REFRESH,
  PAGES_PER_STEP,
  scanLeases,
} from "../live/lease-scan";
import { usePage } from "./page-context";
import { type ReadState, useRead } from "./use-read";

export interface Leases extends ReadState<LeaseScan> {
  /** Reads one more step. */
  readonly loadMore: () => void;
}

/** Refreshes a few pages whenever `refreshTick` changes. Returns null unless `isEnabled`. */
export function useLeases(isEnabled: boolean, refreshTick: number): Leases | null {
  const { cluster } = usePage();
  const pagesWanted = useSignal(PAGES_PER_STEP);
  const pagesMax = pagesWanted.value;
  /** The last result, and the limit with which it was read. */
  const latest = useRef({ scan: NO_LEASES, pagesMax: 0 });

  const refresh = (scan: LeaseScan) =>
    scanLeases(cluster.client().leases, scan, PAGES_PER_REFRESH, pagesMax);
  /** Reads all pages between the previous limit, which is 0 at first, and the new one. */
  const extend = (scan: LeaseScan) => {
    const next = scan.stoppedAt ?? scan.next;
    const pageCount = pagesMax - next.page;
    return scanLeases(cluster.client().leases, { ...scan, next }, pageCount, pagesMax);
  };

  const reading = useRead(isEnabled ? `leases ${pagesMax}` : null, refreshTick, async () => {
    const previous = latest.current;
    const isLimitRaised = pagesMax > previous.pagesMax;
    const scan = isLimitRaised ? await extend(previous.scan) : await refresh(previous.scan);
    latest.current = { scan, pagesMax };
    return scan;
  });
  if (!isEnabled) return null;
  return { ...reading, loadMore: () => (pagesWanted.value += PAGES_PER_STEP) };
}
