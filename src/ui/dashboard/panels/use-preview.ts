/** Keeps the values of the visible rows current, with one request for all of them. */
import { computed } from "@preact/signals";
import { useMemo, useRef } from "preact/hooks";
import type { Client, KeyValue } from "../../../client/index";
import { nowMs } from "../live/clock";
import { formatPreview } from "../view/values";
import { usePage } from "./page-context";
import { useRead } from "./use-read";

const PREVIEW_LENGTH = 160;
/** A value is polled at this interval for each `POLLED_BYTES` of its size. */
const POLL_MS = 2_000;
const POLLED_BYTES = 10_000;
const COLLECT_MS = 30;

/** Returns the version of the store, sampled every `periodMs`, or at every change with 0. */
export function useStoreVersion(periodMs: number): number {
  const { storeVersion } = usePage().cluster;
  const turnOf = () => (periodMs === 0 ? storeVersion.value : Math.floor(nowMs.value / periodMs));
  const turn = useMemo(() => computed(turnOf), [periodMs]);
  return useMemo(() => storeVersion.peek(), [turn.value]);
}

const collected: string[] = [];
let batch: Promise<readonly (KeyValue | null)[]> = Promise.resolve([]);

/** Only one batch runs at a time, so that rows cannot use up the browser's connections. */
async function readInBatch(client: Client, key: string): Promise<KeyValue | null> {
  const index = collected.push(key) - 1;
  if (index === 0) {
    const delay = new Promise((resolve) => setTimeout(resolve, COLLECT_MS));
    batch = Promise.allSettled([batch, delay]).then(() => client.getMany(collected.splice(0)));
  }
  return (await batch)[index] ?? null;
}

/** Reads a key when `revision` changes, or polls it without one. Returns null if it is deleted. */
export function usePreview(key: string | null, revision: number | undefined) {
  const { cluster } = usePage();
  const periodMs = useRef(POLL_MS);
  const version = useStoreVersion(periodMs.current);
  return useRead(key, revision ?? version, async () => {
    const item = await readInBatch(cluster.client(), key ?? "");
    if (item === null) return null;
    const { expires_in_ms: leftMs, value } = item;
    const { length } = value instanceof Uint8Array ? value : JSON.stringify(value);
    periodMs.current = POLL_MS * (1 + Math.floor(length / POLLED_BYTES));
    const expiresAtMs = leftMs === undefined ? undefined : performance.now() + leftMs;
    return { text: formatPreview(item, PREVIEW_LENGTH), expiresAtMs };
  }).body;
}
