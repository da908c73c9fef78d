/**
 * Evaluates the shipped alert rules, with their real waits and windows, at the usual scrape
 * intervals. `test/cluster/faults/alerts.test.ts` checks that real nodes produce such series.
 */
import { afterAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hasPrograms } from "../../support/requirements";
import { readMonitoringFile } from "../harness/prometheus";

/** The value of a series at a time in seconds, or null if it does not exist then. */
type Series = (seconds: number) => number | null;

/** The cluster is healthy until then. All times are in seconds. */
const TROUBLE_AT = 900;
/** Beyond its `for`, an alert may take this long: a scrape, an evaluation and a rising rate. */
const DELAY_MAX = 240;
/** An alert must then fire at every evaluation of this period. */
const OBSERVED = 120;
/** The resolution of the series. */
const STEP = 5;

const always = (value: number) => () => value;
const gauge =
  (healthy: number | null, troubled: number | null): Series =>
  (seconds) =>
    seconds < TROUBLE_AT ? healthy : troubled;
/** A gauge of the leader, which changes every three minutes. Each election takes 40 s. */
const throughFailovers = (name: string, labels: string, healthy: number, troubled: number) =>
  Object.fromEntries(
    ["a", "b"].flatMap((instance, at) => {
      const whileLeading =
        (series: Series): Series =>
        (seconds) =>
          Math.floor(seconds / 180) % 2 === at && seconds % 180 >= 40 ? series(seconds) : null;
      return [
        [`${name}{instance="${instance}",${labels}}`, whileLeading(gauge(healthy, troubled))],
        [`balsa_queue_paused{instance="${instance}"}`, whileLeading(always(0))],
      ];
    }),
  );
/** A queue that was in trouble for two minutes, and then became empty. It must raise no alert. */
const vanishing =
  (value: number): Series =>
  (seconds) =>
    seconds >= 240 && seconds < 360 ? value : null;
const counter =
  (healthyPerSecond: number, troubledPerSecond: number): Series =>
  (seconds) =>
    healthyPerSecond * Math.min(seconds, TROUBLE_AT) +
    troubledPerSecond * Math.max(0, seconds - TROUBLE_AT);
/** Observations take under 10 ms at first, and then up to 5 s. */
const slowHistogram = (name: string, labels = "") => ({
  [`${name}_bucket{${labels}le="0.01"}`]: counter(10, 0),
  [`${name}_bucket{${labels}le="5"}`]: counter(10, 10),
  [`${name}_bucket{${labels}le="+Inf"}`]: counter(10, 10),
});

const SERIES: Readonly<Record<string, Readonly<Record<string, Series>>>> = {
  BalsaClusterDown: { up: gauge(1, 0) },
  BalsaTargetsMissing: { up: gauge(1, null) },
  BalsaNoLeader: { balsa_is_leader: gauge(1, 0) },
  BalsaWritesStalled: { balsa_writes_stalled_seconds: counter(0, 1) },
  BalsaRequestsFailing: {
    balsa_key_request_failures_total: counter(0, 10),
    balsa_key_requests_total: counter(10, 10),
  },
  BalsaNodeDown: { up: gauge(1, 0) },
  BalsaVoterUnreachable: { balsa_voters: always(3), balsa_voters_reachable: gauge(3, 2) },
  BalsaNodeNotReady: { balsa_ready: gauge(1, 0) },
  BalsaFollowerBehind: {
    // Under load, a healthy follower is always a few entries behind.
    'balsa_peer_lag_entries{peer="2"}': (seconds) => 5 + (counter(0, 100)(seconds) ?? 0),
    balsa_last_log_index: counter(100, 100),
    balsa_commit_index: counter(100, 100),
  },
  BalsaFrequentLeaderChanges: { balsa_leader_changes_total: counter(0, 0.2) },
  BalsaSlowRequests: slowHistogram("balsa_request_duration_seconds", 'kind="txn",'),
  BalsaSlowDisk: slowHistogram("balsa_log_sync_duration_seconds"),
  BalsaSlowPeer: slowHistogram("balsa_peer_round_trip_seconds"),
  BalsaEventLoopDelayed: slowHistogram("balsa_event_loop_delay_seconds"),
  BalsaQuotaFull: { balsa_quota_full: gauge(0, 1) },
  BalsaQuotaNearlyFull: { balsa_quota_warning: gauge(0, 1) },
  BalsaMemoryNearLimit: {
    process_resident_memory_bytes: gauge(70, 95),
    balsa_memory_limit_bytes: always(100),
  },
  BalsaDiskFull: { balsa_disk_has_room: gauge(1, 0) },
  BalsaFileDescriptorsLow: { process_open_fds: gauge(10, 80), process_max_fds: always(100) },
  BalsaRivalCluster: { balsa_rival_peers: gauge(0, 1) },
  BalsaStatesDiffer: { balsa_states_differing: gauge(0, 1) },
  BalsaBackupFailing: { balsa_backup_failures_total: gauge(0, 1) },
  BalsaBackupTooOld: {
    balsa_backup_age_seconds: gauge(60, 8000),
    balsa_backup_interval_seconds: always(3600),
  },
  BalsaBackupNotScheduled: {
    balsa_build_info: always(1),
    balsa_backup_interval_seconds: always(3600),
    // Prometheus has never seen a schedule in this cluster.
    'balsa_build_info{namespace="restored"}': gauge(null, 1),
  },
  BalsaCertificateExpiring: { balsa_certificate_expiry_timestamp_seconds: gauge(3e7, 1e6) },
  BalsaDataFilesDeleted: { balsa_deleted_data_files: gauge(0, 1) },
  BalsaNodeReplacedItself: { balsa_recent_self_replacements: gauge(0, 1) },
  BalsaVersionsDiffer: {
    'balsa_build_info{version="1"}': always(1),
    'balsa_build_info{instance="b",version="2"}': gauge(null, 1),
  },
  BalsaQueueStalled: {
    ...throughFailovers("balsa_queue_oldest_job_age_seconds", 'queue="mail"', 30, 700),
    'balsa_queue_paused{queue="mail"}': always(0),
    'balsa_queue_oldest_job_age_seconds{queue="paused"}': always(700),
    'balsa_queue_paused{queue="paused"}': always(1),
  },
  BalsaQueueJobHung: throughFailovers("balsa_queue_oldest_running_job_age_seconds", "", 30, 700),
  BalsaQueueOrphanedJobs: throughFailovers("balsa_queue_orphaned_jobs", "", 0, 1),
  BalsaQueueDeadLetters: {
    'balsa_queue_jobs{queue="emptied",state="dead"}': vanishing(1),
    ...throughFailovers("balsa_queue_jobs", 'queue="mail",state="dead"', 0, 1),
    'balsa_queue_jobs{queue="mail",state="ready"}': always(50),
  },
};

const rulesText = readMonitoringFile("alerts.yaml");
const rules = Bun.YAML.parse(rulesText).groups.flatMap((group) => group.rules);
const folder = mkdtempSync(join(tmpdir(), "balsa-alerts-"));
afterAll(() => rmSync(folder, { recursive: true }));

const toSeconds = (duration = "0s") =>
  Number.parseInt(duration, 10) * { s: 1, m: 60, h: 3600 }[duration.slice(-1)];

function withTargetLabels(selector: string): string {
  const [name, labels] = selector.split(/[{}]/);
  const instance = labels?.includes("instance=") ? "" : 'instance="a"';
  return `${name}{${['job="balsa"', instance, labels].filter(Boolean).join()}}`;
}

interface Timing {
  readonly scrape: number;
  readonly evaluation: number;
  /** Scrapes are not aligned with evaluations. */
  readonly offset: number;
}

/** Returns the scraped values in the notation of `promtool`. */
function valuesOf(series: Series, { offset, scrape }: Timing, end: number): string {
  const values = Array.from({ length: end / STEP + 1 }, (_, step) => {
    const seconds = step * STEP;
    if (seconds % scrape !== offset) return "_";
    return series(seconds) ?? "stale";
  });
  return values.join(" ");
}

/** Returns the complaints of `promtool` about one rule. */
function check(rule, timing: Timing): string {
  const firingAt = TROUBLE_AT + Math.ceil((toSeconds(rule.for) + DELAY_MAX) / 60) * 60;
  const end = firingAt + OBSERVED;
  const expectFiring = (seconds: number, value: number) => ({
    expr: 'count(ALERTS{alertstate="firing"}) or vector(0)',
    eval_time: `${seconds}s`,
    exp_samples: [{ labels: "{}", value }],
  });
  const observed = Array.from(
    { length: OBSERVED / timing.evaluation + 1 },
    (_, count) => firingAt + count * timing.evaluation,
  );
  const group = {
    interval: `${STEP}s`,
    input_series: Object.entries(SERIES[rule.alert]).map(([selector, series]) => ({
      series: withTargetLabels(selector),
      values: valuesOf(series, timing, end),
    })),
    promql_expr_test: [
      expectFiring(TROUBLE_AT - 60, 0),
      ...observed.map((seconds) => expectFiring(seconds, 1)),
    ],
  };
  const write = (name: string, content: object) =>
    writeFileSync(join(folder, name), JSON.stringify(content));
  write("rules.yaml", { groups: [{ name: "balsa", rules: [rule] }] });
  write("test.yaml", {
    rule_files: ["rules.yaml"],
    evaluation_interval: `${timing.evaluation}s`,
    tests: [group],
  });
  const result = Bun.spawnSync(["promtool", "test", "rules", "test.yaml"], { cwd: folder });
  return result.success ? "" : `${result.stdout}${result.stderr}`;
}

const TIMINGS: readonly Timing[] = [
  { scrape: 15, evaluation: 15, offset: 5 },
  { scrape: 15, evaluation: 60, offset: 10 },
  { scrape: 60, evaluation: 15, offset: 5 },
  { scrape: 60, evaluation: 60, offset: 5 },
  { scrape: 60, evaluation: 60, offset: 55 },
];

describe.skipIf(!hasPrograms({ promtool: "prometheus" }))("at scrapes of 15 s and 60 s", () => {
  test.each(rules.map((rule) => [rule.alert, rule]))(
    "%s is quiet while all is well, and then fires without a gap",
    (_, rule) => {
      for (const timing of TIMINGS) expect(check(rule, timing), JSON.stringify(timing)).toBe("");
    },
    60_000,
  );
});
