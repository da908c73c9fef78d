/** Limits how often a read repeats in a busy store. */
import { computed } from "@preact/signals";
import { useMemo } from "preact/hooks";
import { nowMs } from "../live/clock";
import { usePage } from "./page-context";

/** Returns the version of the store, sampled every `periodMs`, or at every change with 0. */
export function useStoreVersion(periodMs: number): number {
  const { storeVersion } = usePage().cluster;
  const turnOf = () => (periodMs === 0 ? storeVersion.value : Math.floor(nowMs.value / periodMs));
  const turn = useMemo(() => computed(turnOf), [periodMs]);
  return useMemo(() => storeVersion.peek(), [turn.value]);
}
