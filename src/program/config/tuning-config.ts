/** Parses the flags for timeouts, snapshots, history retention, the quota and request limits. */

import type { HistorySettings } from "../../actors/retention/history-compactor";
import type { SnapshotSettings } from "../../actors/snapshots/snapshotter.actor";
import { describeBadDuration, parseDurationMs } from "../../base/durations";
import type { RaftTiming } from "../../machines/raft/types";
import { GRACE_MS_MAX } from "../../model/limits";
import { REQUEST_LIMIT_CEILINGS, type RequestLimits } from "../../model/request-limits";
import { badFlag, type Flag, flag, optional } from "./flags";

export interface TuningConfig {
  readonly timing: RaftTiming;
  readonly leaseGraceMs: number;
  readonly snapshots: SnapshotSettings;
  readonly history: HistorySettings;
  /** null derives the quota from the memory limit. */
  readonly quotaBytes: number | null;
  readonly requestLimits: RequestLimits;
}

/** Timers overflow at 2^31 ms, and the randomized timeout can be twice the configured one. */
const ELECTION_TIMEOUT_MS_MIN = 30;
const ELECTION_TIMEOUT_MS_MAX = 600_000;
const SNAPSHOT_INTERVAL_MS_MIN = 100;
const SNAPSHOT_INTERVAL_MS_MAX = 7 * 24 * 3_600_000;
const SNAPSHOT_ENTRIES_MIN = 1;
const REQUEST_BYTES_MIN = 1024;

export const TUNING_FLAGS: readonly Flag[] = [
  flag(
    "election-timeout",
    "500ms",
    "start an election after one to two times this long without a leader",
    "The range is 30 ms to 10 minutes. The timeout grows while elections fail. " +
      "If the leader's process exits, the followers do not wait for it.",
  ),
  flag(
    "heartbeat-interval",
    "100ms",
    "time between heartbeats; at most a third of the election timeout",
  ),
  flag(
    "lease-grace",
    "15s",
    "after an outage, keep leases until no holder has come back for this long",
    "The range is `0s`, which turns the [grace](../learn/concepts.md#leases-after-an-outage) " +
      "off, to `120s`. With `balsa dev`, the default is `0s`.",
  ),
  flag(
    "snapshot-interval",
    "5m",
    "take a snapshot at least this often, if there were writes",
    "The range is 100 ms to 7 days.",
  ),
  flag(
    "snapshot-entries",
    "100000",
    "take a snapshot after this many applied entries",
    "Nodes stagger their snapshots, and use a higher number for many keys or old versions.",
  ),
  flag(
    "history-bytes",
    "256MiB",
    "memory limit for old revisions of keys",
    "The quota can lower it.",
  ),
  flag(
    "history-age",
    "60m",
    "how long old revisions are kept; 0s: no age limit",
    "Time without a leader does not count.",
  ),
  flag(
    "quota-bytes",
    "from the memory limit",
    "memory for keys, history, leases and results",
    "It is a size such as `2GiB`. The results are those of idempotency keys.",
  ),
  flag(
    "max-txn-ops",
    "128",
    "most conditions, and operations per branch, in a transaction",
    "The range is 1 to 16,384.",
  ),
  flag(
    "max-request-bytes",
    "1536KiB",
    "largest total size of the keys and values in a write",
    "It is a size or a number of bytes, from `1KiB` to `10MiB`.",
  ),
];

type FlagValues = ReadonlyMap<string, string>;

const valueOrDefault = (given: FlagValues, name: string): string =>
  given.get(name) ?? TUNING_FLAGS.find((known) => known.name === name)?.fallback ?? "";

/** Parses the tuning flags. Throws `bad_flag`. */
export const readTuning = (given: FlagValues): TuningConfig => ({
  timing: readTiming(given),
  leaseGraceMs: readLeaseGrace(given),
  snapshots: readSnapshots(given),
  history: readHistory(given),
  quotaBytes: optional(given, "quota-bytes", readSize),
  requestLimits: readRequestLimits(given),
});

/** `--max-request-bytes` also takes a plain number of bytes, as in etcd. */
function readRequestLimits(given: FlagValues): RequestLimits {
  const { requestBytesMax: bytesCeiling, txnOperationsMax: ceiling } = REQUEST_LIMIT_CEILINGS;
  const operations = valueOrDefault(given, "max-txn-ops");
  const txnOperationsMax = /^[0-9]+$/.test(operations) ? Number(operations) : 0;
  if (txnOperationsMax < 1 || txnOperationsMax > ceiling) {
    throw badFlag(`--max-txn-ops ${operations} is not an integer from 1 to ${ceiling}`);
  }
  const size = valueOrDefault(given, "max-request-bytes");
  const requestBytesMax = /^[0-9]+$/.test(size)
    ? Number(size)
    : readSize("--max-request-bytes", size);
  if (requestBytesMax < REQUEST_BYTES_MIN || requestBytesMax > bytesCeiling) {
    throw badFlag(`--max-request-bytes ${size} must be from 1KiB to ${bytesCeiling / 2 ** 20}MiB`);
  }
  return { txnOperationsMax, requestBytesMax };
}

function readTiming(given: FlagValues): RaftTiming {
  const electionTimeoutMs = readDuration(given, "election-timeout");
  const heartbeatIntervalMs = readDuration(given, "heartbeat-interval");
  if (electionTimeoutMs < ELECTION_TIMEOUT_MS_MIN || electionTimeoutMs > ELECTION_TIMEOUT_MS_MAX) {
    const [min, max] = [ELECTION_TIMEOUT_MS_MIN, ELECTION_TIMEOUT_MS_MAX / 60_000];
    throw badFlag(`--election-timeout must be from ${min}ms to ${max}m`);
  }
  const third = Math.floor(electionTimeoutMs / 3);
  if (heartbeatIntervalMs < 1 || heartbeatIntervalMs > third) {
    throw badFlag(
      `--heartbeat-interval must be from 1ms to a third of the election timeout, ${third}ms`,
    );
  }
  return { electionTimeoutMs, heartbeatIntervalMs };
}

function readLeaseGrace(given: FlagValues): number {
  if (given.get("lease-grace") === "0") return 0;
  const graceMs = readDuration(given, "lease-grace");
  if (graceMs > GRACE_MS_MAX) {
    throw badFlag(`--lease-grace must be from 0s to ${GRACE_MS_MAX / 1000}s`);
  }
  return graceMs;
}

function readSnapshots(given: FlagValues): SnapshotSettings {
  const snapshotIntervalMs = readDuration(given, "snapshot-interval");
  const [min, max] = [SNAPSHOT_INTERVAL_MS_MIN, SNAPSHOT_INTERVAL_MS_MAX];
  if (snapshotIntervalMs < min || snapshotIntervalMs > max) {
    throw badFlag("--snapshot-interval must be from 100ms to 7 days");
  }
  const text = valueOrDefault(given, "snapshot-entries");
  const snapshotEntries = /^[0-9]+$/.test(text) ? Number(text) : Number.NaN;
  if (!Number.isSafeInteger(snapshotEntries) || snapshotEntries < SNAPSHOT_ENTRIES_MIN) {
    throw badFlag(
      `--snapshot-entries ${text} is not an integer of at least ${SNAPSHOT_ENTRIES_MIN}`,
    );
  }
  return { snapshotIntervalMs, snapshotEntries };
}

function readHistory(given: FlagValues): HistorySettings {
  const historyAgeMs = readDuration(given, "history-age");
  const text = valueOrDefault(given, "history-bytes");
  return { historyBytes: readSize("--history-bytes", text), historyAgeMs };
}

function readSize(name: string, text: string): number {
  const [, count, unit] = /^([1-9][0-9]{0,8})(KiB|MiB|GiB)$/.exec(text) ?? [];
  if (count === undefined) throw badFlag(`${name} ${text} is not a size such as 256MiB`);
  const power = { KiB: 1, MiB: 2, GiB: 3 }[unit ?? ""] ?? Number.NaN;
  return Math.min(Number(count) * 1024 ** power, Number.MAX_SAFE_INTEGER);
}

function readDuration(given: FlagValues, name: string): number {
  const text = valueOrDefault(given, name);
  const durationMs = parseDurationMs(text);
  if (durationMs === null) throw badFlag(`--${name} ${text} ${describeBadDuration(text)}`);
  return durationMs;
}
