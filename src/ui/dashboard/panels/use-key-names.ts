/** The keys that the account may read, without their values. */
import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { readablePrefixes } from "../../../client/admin/own-rights";
import { continueScan, type KeyScan, startScan } from "../live/key-scan";
import { usePage } from "./page-context";
import { type ReadState, useRead } from "./use-read";
import { useStoreVersion } from "./use-store-version";

/** A scan of at most this many requests repeats when the store changes. */
const LIVE_REQUESTS_MAX = 4;
const PACE_MS = 1_000;

export interface KeyNames extends ReadState<KeyScan> {
  /** Whether `body` is still the result for an earlier prefix or step. */
  readonly isLoading: boolean;
  readonly loadMore: () => void;
  readonly reload: () => void;
}

interface ScanOptions {
  /** Skips large subfolders. */
  readonly isFolder?: boolean;
  /** The scan restarts when this changes. */
  readonly generation?: number;
  /** Repeats a scan of any size, at this average interval between requests. */
  readonly paceMs?: number;
}

/** Scans `prefix`; null pauses it. A scan that restarts runs as many steps as before. */
export function useKeyNames(prefix: string | null, options: ScanOptions): KeyNames {
  const { generation, isFolder, paceMs } = options;
  const folder = isFolder ? (prefix ?? "") : undefined;
  const { cluster } = usePage();
  const rights = cluster.rights.value;
  const prefixes = prefix === null || rights === null ? null : readablePrefixes(rights, prefix);
  const reloads = useSignal(0);
  const id = JSON.stringify([prefixes, generation, reloads.value]);
  const wanted = useSignal({ prefix, steps: 1 });
  const steps = wanted.value.prefix === prefix ? wanted.value.steps : 1;
  const neededId = useRef("");
  if (prefixes !== null) neededId.current = id;
  useEffect(() => () => (neededId.current = ""), []);
  const last = useRef<KeyScan & { id: string; steps: number }>(undefined);
  const { isLarge = false, requestCount = 0 } = last.current ?? {};
  const isLive = paceMs !== undefined || !isLarge || requestCount <= LIVE_REQUESTS_MAX;
  const version = useStoreVersion(requestCount * (paceMs ?? (isLarge ? PACE_MS : 0)));
  const reading = useRead(prefixes && `${id} ${steps}`, version, async () => {
    let scan = last.current;
    const repeats = isLive && scan?.steps === steps;
    if (scan?.id !== id || repeats) scan = { ...startScan(prefixes ?? []), id, steps: 0 };
    while (scan.steps < steps) {
      const next = await continueScan(
        cluster.client(),
        scan,
        folder,
        () => neededId.current === id,
      );
      scan = { ...next, id, steps: scan.steps + 1 };
    }
    last.current = scan;
    return scan;
  });
  return {
    ...reading,
    isLoading: reading.body?.id !== id || reading.body.steps !== steps,
    loadMore: () => (wanted.value = { prefix, steps: (reading.body?.steps ?? 0) + 1 }),
    reload: () => (reloads.value += 1),
  };
}
