/** Compares the gauges and counters of a node with its state, as a leader and a follower. */
import { expect, test } from "bun:test";
import { defaultLimits } from "../../../src/actors/limits";
import { nodeMetrics } from "../../../src/actors/status/node-facts";
import { simulate } from "../../../src/simulation";
import { inspect } from "../../support/inspect";

/** Returns each value by its name without `balsa_`. A histogram has only its count and sum. */
function valuesOf(metrics): Record<string, number> {
  const values = {};
  for (const { name, samples } of metrics) {
    for (const { labels, suffix = "", value } of samples) {
      const peer = labels.peer === undefined ? "" : ` ${labels.peer}`;
      if (suffix !== "_bucket") values[name.replace("balsa_", "") + suffix + peer] = value;
    }
  }
  return values;
}
const metricsOf = ({ running }) => valuesOf(running.actor.handle.status.metrics());

function withThreeKeys() {
  const sim = simulate({ seed: 1, nodes: 3, streams: true, limits: defaultLimits });
  for (const key of ["a", "b", "c", "a"]) sim.set(key, "value").wait();
  sim.run(1500);
  const leader = sim.leader();
  return { sim, leader, followers: sim.others(leader) };
}

test("in a healthy cluster, each node reports its role, its log and its links", () => {
  const { leader, sim } = withThreeKeys();
  const { currentTerm: term, log } = inspect(leader).context;
  const indexes = ["commit_index", "applied_index", "last_log_index", "durable_index"];
  for (const node of sim.nodes) {
    const values = metricsOf(node);
    expect(values).toMatchObject({
      ...Object.fromEntries(indexes.map((name) => [name, log.lastIndex])),
      ...{
        is_leader: Number(node === leader),
        has_leader: 1,
        ready: 1,
        term,
        revision: 4,
        keys: 3,
      },
      ...{ voters: 3, voters_reachable: 3, leader_changes_total: 1, disk_has_room: 1 },
      ...{ writes_under_way: 0, writes_waiting: 0, proposals_failed_total: 0, states_differing: 0 },
    });
    expect(values.log_sync_duration_seconds_count).toBeWithin(4, values.log_syncs_total + 1);
    expect(values.log_bytes_written_total).toBePositive();
    expect(values.commit_duration_seconds_count >= 4).toBe(node === leader);
    for (const { id } of sim.others(node)) {
      expect(values[`link_open ${id}`]).toBe(1);
      expect(values[`peer_lag_entries ${id}`]).toBe(node === leader ? 0 : undefined);
      expect(values[`peer_round_trip_seconds_count ${id}`]).toBePositive();
      expect(values[`peer_round_trip_seconds_sum ${id}`]).toBeWithin(1e-9, 0.1);
    }
  }
});

test("the metrics follow the loss of a follower, of the quorum, and a new leader", () => {
  const { followers, leader, sim } = withThreeKeys();
  const [{ id }, other] = followers;
  sim.kill(id);
  sim.set("d", "value").wait();
  sim.run(1500);
  expect(metricsOf(leader)).toMatchObject({
    ...{ [`link_open ${id}`]: 0, [`peer_lag_entries ${id}`]: 1, voters_reachable: 2 },
    ...{ [`link_open ${other.id}`]: 1, [`peer_lag_entries ${other.id}`]: 0 },
  });
  sim.kill(other);
  sim.set("e", "value", { on: leader });
  sim.run(20);
  expect(metricsOf(leader)).toMatchObject({ writes_under_way: 1 });
  sim.run(5000);
  expect(metricsOf(leader)).toMatchObject({
    ...{ is_leader: 0, has_leader: 0, ready: 0, voters_reachable: 1 },
    ...{ writes_under_way: 0, proposals_failed_total: 1, leader_changes_total: 1 },
  });
  sim.boot(other);
  sim.leader();
  sim.run(500);
  expect(metricsOf(leader)).toMatchObject({ has_leader: 1, ready: 1, leader_changes_total: 2 });
});

test.each([
  ["ok", [[1, 2]], { quota_warning: 0, quota_full: 0, states_differing: 0 }],
  ["warning", [[1], [2]], { quota_warning: 1, quota_full: 0, states_differing: 2 }],
  ["full", [[1], [2], [3]], { quota_warning: 1, quota_full: 1, states_differing: 3 }],
])("a quota that is %s and the states %j have their gauges", (state, groups, expected) => {
  const none = { samples: () => [] };
  const metrics = nodeMetrics({
    quota: { state, quotaBytes: 9, dataBytes: 5, historyBytes: 2 },
    comparison: { index: 7, groups },
    ...{ report: { term: 0, commitIndex: 0, appliedIndex: 0, lastLogIndex: 0 }, links: [] },
    ...{ log: {}, quorum: {}, matchIndex: null, timings: { commits: none, syncs: none } },
  });
  expect(valuesOf(metrics.filter(({ samples }) => samples))).toMatchObject({
    ...{ quota_bytes: 9, data_bytes: 5, history_bytes: 2, compared_index: 7, disk_has_room: 0 },
    ...expected,
  });
});
