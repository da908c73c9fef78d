/**
 * Names what holds a full or nearly full quota, for `why`. That takes a scan with the caller's
 * rights. Monitors poll `why`, so each account's scan is reused for a multiple of its duration.
 */

import type { AccountId, Key, LogIndex } from "../../../model/types";
import { NO_ACCOUNT } from "../../../model/types";
import { describeMemoryHolders } from "../../../observe/why/memory-holders";
import type { Credentials, Service } from "../../service/service";
import { callOptions } from "../http/requests";

/** A scan is reused for this many times its duration. */
export const SCAN_REUSE_FACTOR = 50;
const SCAN_REUSE_MS_MAX = 60_000;
/** How long `why` waits for a scan. It then uses the previous one, if that is recent. */
export const SCAN_WAIT_MS_MAX = 500;
/** Enough to find the innermost prefix that still holds most of the largest one. */
const PREFIXES_READ = 10;

interface Scan {
  /** The result of the last scan that has finished, or null. */
  text: string | null;
  /** Infinite while a scan runs. */
  validUntilMs: number;
  finished: Promise<void>;
}

export class MemoryHolders {
  readonly #service: Service;
  readonly #scans = new Map<AccountId, Scan>();
  /** The scans are valid only for the rights as of this entry. */
  #accessIndex: LogIndex | null = null;

  constructor(service: Service) {
    this.#service = service;
  }

  /** Returns null if the quota has enough free space. Names no prefix if the scan is slow. */
  async describe(credentials: Credentials): Promise<string | null> {
    const { clock, node } = this.#service;
    if ((node.status.storageUsage().quota?.state ?? "ok") === "ok") {
      this.#scans.clear();
      return null;
    }
    const { account = NO_ACCOUNT } = await this.#service.authenticate(credentials);
    // Callers whose accounts are not applied yet have different rights, so they share no scan.
    if (account === NO_ACCOUNT && node.pendingAccess.length > 0)
      return this.#read(credentials, { skipsKeys: true });
    const accessIndex = node.access.index;
    if (accessIndex !== this.#accessIndex) this.#scans.clear();
    this.#accessIndex = accessIndex;
    const last = this.#scans.get(account);
    const isRecent = last !== undefined && clock.nowMs() < last.validUntilMs + SCAN_REUSE_MS_MAX;
    const scan = isRecent ? last : newScan();
    this.#scans.set(account, scan);
    if (clock.nowMs() >= scan.validUntilMs) scan.finished = this.#run(scan, credentials);
    const { promise: timeout, resolve } = Promise.withResolvers<void>();
    const timer = clock.setTimeout(resolve, SCAN_WAIT_MS_MAX);
    await Promise.race([scan.finished, timeout]);
    clock.clearTimeout(timer);
    const text = node.access.index === accessIndex ? scan.text : null;
    return text ?? this.#read(credentials, { skipsKeys: true });
  }

  async #run(scan: Scan, credentials: Credentials): Promise<void> {
    const { clock } = this.#service;
    const startMs = clock.nowMs();
    scan.validUntilMs = Number.POSITIVE_INFINITY;
    scan.text = await this.#read(credentials, { skipsKeys: false });
    const nowMs = clock.nowMs();
    const reuseMs = Math.min(SCAN_REUSE_MS_MAX, SCAN_REUSE_FACTOR * (nowMs - startMs));
    scan.validUntilMs = nowMs + reuseMs;
  }

  /** Returns null on failure, because the diagnosis is still useful without the holders. */
  #read(credentials: Credentials, options: { skipsKeys: boolean }): Promise<string | null> {
    const request = { kind: "usage", prefix: "" as Key, limit: PREFIXES_READ, ...options } as const;
    return this.#service
      .call(credentials, request, callOptions({}))
      .then(describeMemoryHolders, () => null);
  }
}

const newScan = (): Scan => ({
  text: null,
  validUntilMs: Number.NEGATIVE_INFINITY,
  finished: Promise.resolve(),
});
