/**
 * Syncs files to the storage medium.
 *
 * Bun calls the C library's `fsync` and `fdatasync`. On macOS, these leave the data in the drive's
 * cache, so each is followed there by `fcntl(F_FULLFSYNC)`, which flushes that cache.
 */
import { fdatasync, fdatasyncSync, fsyncSync } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { DriveCache } from "./drive-cache";

const F_FULLFSYNC = 51;

const isMacOs = process.platform === "darwin";

/** Flushing the cache can take tens of milliseconds on a healthy drive. */
export const platformSyncLimits = isMacOs ? { slowSyncMs: 100 } : {};

const createCache = () => (isMacOs ? new DriveCache(F_FULLFSYNC) : null);
const dataCache = createCache();
/** A backup can be on a remote volume, for which the log must not wait. */
const outputCache = createCache();

/** Syncs a file's data, and blocks until it is durable. */
export function syncData(descriptor: number): void {
  fdatasyncSync(descriptor);
  dataCache?.flush(descriptor);
}

/** Syncs a file's data in the background. */
export function startSyncData(descriptor: number, done: (error: Error | null) => void): void {
  fdatasync(descriptor, (error) => {
    if (error || dataCache === null) done(error);
    else dataCache.startFlush(descriptor, done);
  });
}

/** Syncs a directory's entries, and blocks until they are durable. */
export function syncEntries(descriptor: number): void {
  fsyncSync(descriptor);
  dataCache?.flush(descriptor);
}

/** Syncs a file or directory outside the data directory, such as a backup. */
export async function syncOutput(handle: FileHandle): Promise<void> {
  await handle.sync();
  await flushOutputCache(handle.fd);
}

/** Completes the `fsync` of a file or directory outside the data directory. */
export async function flushOutputCache(descriptor: number): Promise<void> {
  if (outputCache === null) return;
  await new Promise<void>((resolve, reject) =>
    outputCache.startFlush(descriptor, (error) => (error ? reject(error) : resolve())),
  );
}
