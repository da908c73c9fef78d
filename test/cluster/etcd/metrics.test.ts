/** The series that etcd's standard alerts and dashboard query have data on the etcd port. */
import { expect, test } from "bun:test";
import { hasPrograms } from "../../support/requirements";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { freePort } from "../harness/ports";
import { hasPrometheus, Prometheus } from "../harness/prometheus";

const hasEtcdctl = hasPrograms({ etcdctl: "etcd-client" });

const WATCH = 'grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream"';
const LEASE = 'grpc_service="etcdserverpb.Lease",grpc_type="bidi_stream"';
const RANGE = 'grpc_service="etcdserverpb.KV",grpc_method="Range",grpc_type="unary"';

/** Each must hold for at least one node, after the calls below and the loss of the quorum. */
const EXPECTED = [
  "etcd_server_has_leader == 0",
  "etcd_server_leader_changes_seen_total > 0",
  "etcd_server_proposals_committed_total > 0",
  "etcd_server_proposals_applied_total > 0",
  "etcd_server_proposals_pending == 0",
  "etcd_server_proposals_failed_total > 0",
  "etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes > 0 < 0.01",
  "etcd_mvcc_db_total_size_in_use_in_bytes == etcd_debugging_mvcc_db_total_size_in_bytes",
  "histogram_quantile(0.99, etcd_disk_wal_fsync_duration_seconds_bucket) > 0",
  "histogram_quantile(0.99, etcd_disk_backend_commit_duration_seconds_bucket) > 0",
  'histogram_quantile(0.99, etcd_network_peer_round_trip_time_seconds_bucket{To="2"}) > 0',
  'etcd_network_peer_sent_bytes_total{To="2"} > 0',
  'etcd_network_peer_received_bytes_total{From="2"} > 0',
  'rate(etcd_network_peer_sent_failures_total{To="2"}[10s]) > 0.01',
  "etcd_network_client_grpc_received_bytes_total > 5000 < 6000",
  "etcd_network_client_grpc_sent_bytes_total > 10000 < 11000",
  `grpc_server_started_total{${RANGE}} == 3`,
  `grpc_server_handled_total{${RANGE},grpc_code="OK"} == 2`,
  `grpc_server_handled_total{${RANGE},grpc_code="OutOfRange"} == 1`,
  'grpc_server_handled_total{grpc_method="Put",grpc_code="Unavailable"} == 1',
  `histogram_quantile(0.99, grpc_server_handling_seconds_bucket{${RANGE}}) > 0`,
  `sum(grpc_server_started_total{${WATCH}}) - sum(grpc_server_handled_total{${WATCH}}) == 0`,
  `grpc_server_handled_total{${WATCH},grpc_code="Canceled"} == 1`,
  `grpc_server_started_total{${LEASE}} == 1`,
  "process_resident_memory_bytes > 0",
  "process_cpu_seconds_total > 0",
  "process_open_fds / process_max_fds > 0 < 1",
];

test.skipIf(!hasPrometheus || !hasEtcdctl)("Prometheus gets the series of etcd's alerts", () => {
  const port = freePort();
  const flagsOf = (id: number) => (id === 1 ? ["--etcd", `127.0.0.1:${port}`] : []);
  const etcdctl = (...args: readonly string[]) =>
    Bun.spawn(["etcdctl", `--endpoints=127.0.0.1:${port}`, "--dial-timeout=30s", ...args], {
      stderr: "ignore",
    });
  return withCluster({ size: 2, flagsOf }, async (cluster) => {
    await using prometheus = await Prometheus.scraping([port]);
    const holds = (expression: string) =>
      eventually(
        expression,
        EVENT_MS_MAX,
        async () => (await prometheus.query(expression))[0] ?? null,
      );
    await holds("etcd_server_has_leader == 1");
    expect(await etcdctl("put", "key", "x".repeat(5_000)).exited).toBe(0);
    for (const flag of ["--rev=0", "--consistency=s", "--rev=99999"]) {
      await etcdctl("get", "key", flag).exited;
    }
    const [lease = ""] = (await etcdctl("lease", "grant", "600").stdout.text()).split(" ").slice(1);
    expect(await etcdctl("lease", "keep-alive", "--once", lease).exited).toBe(0);
    {
      await using _watch = etcdctl("watch", "other");
      await holds("etcd_debugging_mvcc_watcher_total == 1");
      await holds(
        `sum(grpc_server_started_total{${WATCH}}) - sum(grpc_server_handled_total{${WATCH}}) == 1`,
      );
    }
    await holds("etcd_network_peer_round_trip_time_seconds_count > 0");

    await cluster.node(2).kill();
    const body = JSON.stringify({ key: btoa("key") });
    const put = await fetch(`http://127.0.0.1:${port}/v3/kv/put`, { method: "POST", body });
    expect(put.status).toBe(503);
    for (const expression of EXPECTED) await holds(expression);

    const namesAt = async (at: number) =>
      (await (await fetch(`http://127.0.0.1:${at}/metrics`)).text()).match(
        /^# TYPE (balsa|process)_\w+/gm,
      );
    expect(await namesAt(port)).toEqual(await namesAt(cluster.node(1).apiPort));
  });
});
