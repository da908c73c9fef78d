/** The flags of times and sizes: how long a node waits, when it compacts, how much it keeps. */
import { describeBadDuration, parseDurationMs } from "../base/durations";
import { badFlag, type Flag, flag } from "./flags";

export interface TuningConfig {
  /** The lower bound: each wait is drawn from [t, 2t). */
  readonly electionTimeoutMs: number;
  /** Invariant: `heartbeatIntervalMs * 3 <= electionTimeoutMs`. */
  readonly heartbeatIntervalMs: number;
  readonly snapshotIntervalMs: number;
  readonly snapshotEntries: number;
  /** How much of the past is kept: older versions of keys, for reads at a revision. */
  readonly historyBytes: number;
  readonly historyAgeMs: number;
}

/** **Units**: ms. Timers cannot wait for more than 2^31 ms, and a wait may take twice the bound. */
const ELECTION_TIMEOUT_MS_MIN = 30;
const ELECTION_TIMEOUT_MS_MAX = 600_000;
const SNAPSHOT_INTERVAL_MS_MIN = 100;
const SNAPSHOT_INTERVAL_MS_MAX = 7 * 24 * 3_600_000;
const SNAPSHOT_ENTRIES_MIN = 1;

export const TUNING_FLAGS: readonly Flag[] = [
  flag("election-timeout", "500ms", "how long to wait for a leader: at least this, at most twice"),
  flag("heartbeat-interval", "100ms", "at most a third of the election timeout"),
  flag("snapshot-interval", "5m", "a snapshot at least this often, if anything was written"),
  flag("snapshot-entries", "100000", "and after this many applied entries"),
  flag("history-bytes", "256MiB", "how much memory old revisions of keys may take"),
  flag("history-age", "60m", "and for how long they are kept; 0s: while there is room"),
];

type Given = ReadonlyMap<string, string>;

const textOf = (given: Given, name: string): string =>
  given.get(name) ?? TUNING_FLAGS.find((known) => known.name === name)?.fallback ?? "";

/** **Errors**: `StartupError` `bad_flag`. */
export const readTuning = (given: Given): TuningConfig => ({
  ...readTimes(given),
  ...readSnapshots(given),
  ...readHistory(given),
});

function readTimes(given: Given) {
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

function readSnapshots(given: Given) {
  const snapshotIntervalMs = readDuration(given, "snapshot-interval");
  const [min, max] = [SNAPSHOT_INTERVAL_MS_MIN, SNAPSHOT_INTERVAL_MS_MAX];
  if (snapshotIntervalMs < min || snapshotIntervalMs > max) {
    throw badFlag("--snapshot-interval must be from 100ms to 7 days");
  }
  const text = textOf(given, "snapshot-entries");
  const snapshotEntries = /^[0-9]+$/.test(text) ? Number(text) : Number.NaN;
  if (!Number.isSafeInteger(snapshotEntries) || snapshotEntries < SNAPSHOT_ENTRIES_MIN) {
    throw badFlag(
      `--snapshot-entries ${text} is not an integer of at least ${SNAPSHOT_ENTRIES_MIN}`,
    );
  }
  return { snapshotIntervalMs, snapshotEntries };
}

function readHistory(given: Given) {
  const historyAgeMs = readDuration(given, "history-age");
  const text = textOf(given, "history-bytes");
  const [, count, unit] = /^([1-9][0-9]{0,8})(KiB|MiB|GiB)$/.exec(text) ?? [];
  if (count === undefined) throw badFlag(`--history-bytes ${text} is not a size such as 256MiB`);
  const power = { KiB: 1, MiB: 2, GiB: 3 }[unit ?? ""] ?? Number.NaN;
  return { historyBytes: Number(count) * 1024 ** power, historyAgeMs };
}

function readDuration(given: Given, name: string): number {
  const text = textOf(given, name);
  const durationMs = parseDurationMs(text);
  if (durationMs === null) throw badFlag(`--${name} ${text} ${describeBadDuration(text)}`);
  return durationMs;
}
