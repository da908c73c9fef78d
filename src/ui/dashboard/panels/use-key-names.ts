/** The keys that the account may read, without their values. */
import { useSignal } from "@preact/signals";
import { useRef } from "preact/hooks";
import { readablePrefixes } from "../../../client/admin/own-rights";
import { continueScan, type KeyScan, startScan } from "../live/key-scan";
import { usePage } from "./page-context";
import { useStoreVersion } from "./use-preview";
import { type ReadState, useRead } from "./use-read";

export interface KeyNames extends ReadState<KeyScan> {
  /** Whether `body` is still the result for an earlier prefix or step. */
  readonly isLoading: boolean;
  readonly loadMore: () => void;
  readonly reload: () => void;
}

interface ScanOptions {
  /** Skips the large subfolders of this folder. */
  readonly folder?: string;
  /** The scan restarts when this changes. */
  readonly generation?: number;
  /** Repeats a large scan too, at this average interval between requests. */
  readonly paceMs?: number;
}

/** Scans `prefix`; null pauses it. A scan that is not large repeats when the store changes. */
export function useKeyNames(prefix: string | null, options: ScanOptions): KeyNames {
  const { folder, generation, paceMs = 0 } = options;
  const { cluster } = usePage();
  const rights = cluster.rights.value;
  const prefixes = prefix === null || rights === null ? null : readablePrefixes(rights, prefix);
  const reloads = useSignal(0);
  const id = JSON.stringify([prefixes, generation, reloads.value]);
  const wanted = useSignal({ id, steps: 1 });
  const steps = wanted.value.id === id ? wanted.value.steps : 1;
  const last = useRef<KeyScan & { id: string; steps: number }>(undefined);
  const version = useStoreVersion(paceMs * (last.current?.requestCount ?? 0));
  const reading = useRead(prefixes && `${id} ${steps}`, version, async () => {
    let scan = last.current;
    const repeats = scan?.steps === steps && (paceMs > 0 || !scan.isLarge);
    if (scan?.id !== id || repeats) scan = { ...startScan(prefixes ?? []), id, steps: 0 };
    while (scan.steps < steps) {
      scan = { ...(await continueScan(cluster.client(), scan, folder)), id, steps: scan.steps + 1 };
    }
    last.current = scan;
    return scan;
  });
  return {
    ...reading,
    isLoading: reading.body?.id !== id || reading.body.steps !== steps,
    loadMore: () => (wanted.value = { id, steps: steps + 1 }),
    reload: () => (reloads.value += 1),
  };
}
