/** The story of a report, compared with the faults that were injected into a simulated cluster. */
import { expect, test } from "bun:test";
import type { LoadAnswer } from "../../../src/client/index";
import { FLAP_BURST } from "../../../src/observe/flap-damper";
import { type Story, writeStory } from "../../../src/ui/report/story/story";
import { bootReplaying } from "../../checker/environment/slow-apply";
import { setPriority } from "../../checker/mutants/successors";
import { FaultLog } from "./fault-log";
import { RecordedCluster } from "./recorded-cluster";
import { checkOverlaps, expectOutageInBounds } from "./story-checker";

const kindsIn = ({ incidents }: Story) => incidents.map(({ kind }) => kind);

test("reports a quiet cluster, and does not mistake missing records for one", () => {
  const cluster = new RecordedCluster();
  const { id } = cluster.sim.leader();
  const { incidents, sentences } = writeStory(cluster.collect());
  expect(incidents).toEqual([]);
  expect(sentences.join()).toContain(`Node ${id} was the leader throughout.`);
  const story = writeStory(cluster.collect({ unreachable: cluster.sim.nodes }));
  expect(story.sentences[0]).toContain("cannot show what happened");
  expect(story.caveats).toHaveLength(3);
});

test("reports no incident only for the time that the records cover, with dates", () => {
  const data = new RecordedCluster().collect();
  const dayMs = 86_400_000;
  const format = (atMs: number) => new Date(atMs).toISOString().slice(0, 19).replace("T", " ");
  const begin = format(Math.min(...data.nodes.map(({ transitions }) => transitions[0].wall_ms)));
  const from_ms = data.to_ms - 7 * dayMs;
  expect(writeStory({ ...data, from_ms }).sentences[0]).toContain(
    `no incident between ${begin} and ${format(data.to_ms)} UTC. There are no earlier records.`,
  );
  expect(writeStory({ ...data, from_ms, to_ms: from_ms + dayMs }).sentences).toEqual([
    `The records do not cover the time between ${format(from_ms)} and ` +
      `${format(from_ms + dayMs)} UTC. They begin at ${begin}.`,
  ]);
});

test("names the kill of a leader that was removed afterwards", () => {
  const cluster = new RecordedCluster();
  const { sim } = cluster;
  const leader = sim.leader();
  sim.kill(leader);
  cluster.write(1_000);
  sim.removeMember(leader).wait();
  cluster.write(2_000);
  const story = writeStory(cluster.collect());
  expect(story.incidents[0]).toMatchObject({ kind: "killed", nodes: [leader.id] });
  expect(story.incidents[0].text).toContain("no recorded return before the removal");
});

test("describes several incidents in order, and leaves out those before the window", () => {
  const cluster = new RecordedCluster();
  const { sim } = cluster;
  const first = sim.leader();
  sim.kill(first);
  cluster.write(600);
  sim.boot(first);
  cluster.write(600);
  const middleMs = cluster.nowMs;
  const second = sim.leader();
  sim.transfer(first).wait();
  cluster.write(200);
  const story = writeStory(cluster.collect());
  expect(kindsIn(story)).toEqual(["killed", "transfer"]);
  expect(story.sentences[0]).toContain("Writes were unavailable 2 times");
  expect(story.sentences[1]).toMatch(`Node ${second.id} was elected in term 2 by nodes`);
  expect(story.sentences[2]).toContain("because leadership was transferred to it");
  expect(kindsIn(writeStory({ ...cluster.collect(), from_ms: middleMs }))).toEqual(["transfer"]);
});

test("does not claim an outage of the cluster from the records of a minority", () => {
  const cluster = new RecordedCluster();
  const { sim } = cluster;
  const leader = sim.leader();
  sim.isolate(leader);
  cluster.write(4_400);
  const story = writeStory(cluster.collect({ unreachable: sim.others(leader) }));
  expect(story.incidents.flatMap(({ outages }) => outages)).toEqual([]);
  expect(story.sentences[0]).toContain("an outage of writes may be missing");
  expect(story.sentences.join()).toContain("do not show whether writes were available");
});

test("reports that a node that was cut off could not serve writes", () => {
  const cluster = new RecordedCluster();
  const { sim } = cluster;
  const leader = sim.leader();
  sim.isolate(leader);
  cluster.write(3_000);
  sim.heal();
  cluster.write(2_000);
  const { sentences } = writeStory(cluster.collect());
  expect(sentences[0]).toMatch(
    new RegExp(`Node ${leader.id} could not serve writes for about [34]`),
  );
});

/** Returns the story of a report without the stopped nodes' journals, once it has been checked. */
function tellChecked({ cluster, phases }: FaultLog): Story {
  const data = cluster.collect({ readsDirectories: false });
  const story = writeStory(data);
  expect(checkOverlaps(story, data, phases, cluster.acknowledgedMs)).toEqual([]);
  return story;
}

test("does not date a stop by a node that was cut off, and explains the lost quorum", () => {
  const log = new FaultLog(new RecordedCluster({ nodes: 5 }));
  const { sim } = log.cluster;
  log.play(() => log.isolate(sim.node(2)), 6_000);
  const killedMs = log.cluster.nowMs;
  log.play(() => sim.kill(4), 2_000);
  log.play(() => sim.kill(5), 2_000);
  log.play(() => sim.heal(), 4_000);
  const { incidents, sentences } = tellChecked(log);
  expect(incidents.map(({ kind, nodes }) => `${kind} ${nodes[0]}`)).toEqual([
    "cut_off 2",
    "exited 4",
    "exited 5",
  ]);
  expect(Math.abs(incidents[1].from_ms - killedMs)).toBeLessThan(250);
  expect(sentences.join()).not.toContain("hanging");
  expect(incidents[2].text).toMatch(/unavailable for .*\. They resumed at/);
  expect(incidents[2].text).toContain(
    "nodes 4 and 5 were down, and node 2 had no connection to nodes 1 and 3, so there was " +
      "no quorum",
  );
});

test("ends a partition when the node has contact again, although one link stays down", () => {
  const log = new FaultLog(new RecordedCluster());
  const { sim } = log.cluster;
  const leader = sim.leader();
  const [first, other] = sim.others(leader);
  log.play(() => log.isolate(first), 8_000);
  log.play(() => log.isolate(leader), 10_000);
  log.play(() => sim.heal(), 4_000);
  const { incidents } = tellChecked(log);
  expect(incidents).toMatchObject([
    { kind: "cut_off", nodes: { 0: first.id, length: 3 }, outages: [] },
    { kind: "cut_off", nodes: { 0: leader.id, length: 3 }, outages: [{ scope: "all" }] },
  ]);
  expect(incidents[0].to_ms - incidents[0].from_ms).toBeLessThan(11_000);
  expect(incidents[0].text).toContain(`had reconnected to node ${other.id} by`);
  expect(incidents[0].text).toMatch(new RegExp(`by [\\d:]+, and to node ${leader.id} by`));
});

test.each([
  [33, []],
  [150, ["slow_disk"]],
])("syncs of %d ms make the incidents %j", (syncMs, kinds) => {
  const cluster = new RecordedCluster();
  const [{ disk }] = cluster.sim.others(cluster.sim.leader());
  disk.syncDelayMs = () => syncMs;
  cluster.write(15_000);
  const data = cluster.collect();
  expect(data.nodes.flatMap(({ transitions }) => transitions.map(({ to }) => to))).toContain(
    "slow",
  );
  expect(kindsIn(writeStory(data))).toEqual(kinds);
});

test("does not take the link of a frozen peer for a sign that a node was running", () => {
  const cluster = new RecordedCluster({ nodes: 5 });
  const { sim } = cluster;
  const [unrecorded, peer] = sim.others(sim.leader());
  for (const node of [unrecorded, peer]) sim.pause(node);
  cluster.write(6_000);
  for (const node of [unrecorded, peer]) sim.resume(node);
  cluster.write(3_000);
  sim.kill(unrecorded);
  cluster.write(400);
  const story = writeStory(cluster.collect({ readsDirectories: false }));
  expect(kindsIn(story).toSorted()).toEqual(["exited", "frozen", "silent"]);
});

test("reports an outage that has not ended", () => {
  const cluster = new RecordedCluster();
  const { sim } = cluster;
  for (const node of sim.others(sim.leader())) sim.kill(node);
  cluster.write(1_000);
  const story = writeStory(cluster.collect());
  expect(story.sentences[0]).toContain("had not recovered");
  expect(story.sentences.join()).toContain("so there was no quorum");
  expectOutageInBounds(story, cluster);
});

test("bounds the outage of a single node, whose crash no peer has seen", () => {
  const cluster = new RecordedCluster({ nodes: 1 });
  cluster.sim.kill(1);
  cluster.write(1_500);
  cluster.sim.boot(1);
  cluster.write(3_000);
  const story = writeStory(cluster.collect());
  expect(story.incidents).toMatchObject([
    { kind: "killed", outages: [{ to_ms: expect.any(Number) }] },
  ]);
  expectOutageInBounds(story, cluster);
});

test("stays short and true after more elections than the replicators record", () => {
  const cluster = new RecordedCluster();
  for (let count = 0; count < FLAP_BURST; count++) {
    cluster.sim.transfer(null).wait();
    cluster.write(40);
  }
  cluster.write(1_000);
  const story = writeStory(cluster.collect());
  expect(new Set(kindsIn(story))).toEqual(new Set(["transfer"]));
  expect(story.sentences.length).toBeLessThanOrEqual(8);
  expectOutageInBounds(story, cluster);
});

test("does not mistake a gap in the records for a crash", () => {
  const data = new RecordedCluster().collect();
  const nodes = data.nodes.map((node) => ({
    ...node,
    transitions: node.transitions.filter(({ seq }) => seq !== 4),
  }));
  const story = writeStory({ ...data, nodes, from_ms: 0 });
  expect(story.incidents).toEqual([]);
  expect(story.caveats.join()).toContain("have a gap");
});

test.each([1, 3])("shows the runs that a rollback hides as a gap (%d nodes)", (count) => {
  const cluster = new RecordedCluster({ nodes: count });
  const { nodes } = cluster.sim;
  const boot = () => nodes.forEach((node) => void cluster.sim.boot(node));
  cluster.shutDown(...nodes);
  const hideRun = cluster.keepJournals(nodes);
  boot();
  cluster.write(6_000);
  cluster.shutDown(...nodes);
  hideRun();
  boot();
  cluster.write(2_000);
  const { caveats, incidents, sentences } = writeStory(cluster.collect());
  for (const { max_ms } of incidents.flatMap(({ outages }) => outages))
    expect(max_ms).toBeLessThan(2_000);
  expect(sentences.join()).toContain("do not show whether writes were available from");
  expect(sentences.join()).not.toContain("started again");
  expect(sentences.join()).not.toContain("have a gap. They resumed");
  expect(incidents.at(-1).has_gap).toBe(true);
  expect(caveats.join()).toContain("The records of node 1 have a gap from");
});

test("ends an outage at the first commit, although the node stalled after its start", () => {
  const cluster = new RecordedCluster({ nodes: 1 });
  const { sim } = cluster;
  cluster.shutDown(sim.node(1));
  sim.boot(1);
  cluster.write(120);
  sim.pause(1);
  cluster.write(2_400);
  sim.resume(1);
  cluster.write(1_000);
  const story = writeStory(cluster.collect());
  expect(story.incidents.map(({ to_ms }) => to_ms)).not.toContain(null);
  expectOutageInBounds(story, cluster);
});

test("ends an outage at a write that a node has counted", () => {
  const cluster = new RecordedCluster({ nodes: 1 });
  const { nowMs, sim } = cluster;
  sim.pause(1);
  cluster.write(12_000);
  sim.resume(1);
  cluster.write(600);
  const writes = { total: 1, failed: 0, errors: {} };
  const intervals = [{ wall_ms: nowMs + 7_000, interval_ms: 5_000, entries: 1, writes }];
  const data = cluster.collect();
  const load = { intervals, slow_requests: [] } as unknown as LoadAnswer;
  const [{ outages }] = writeStory({ ...data, nodes: [{ ...data.nodes[0], load }] }).incidents;
  expect(outages[0].to_bounds[1]).toBeLessThan(nowMs + 7_100);
});

test("names a recovery once, and lists no later incidents of the lost nodes", () => {
  const cluster = new RecordedCluster();
  const { sim } = cluster;
  const [survivor] = sim.others(sim.leader());
  const lost = sim.others(survivor);
  cluster.shutDown(survivor);
  sim.transfer(lost.find((node) => node !== sim.leader())).wait();
  cluster.recover(survivor);
  sim.boot(survivor);
  cluster.write(1_000);
  for (const node of lost) sim.kill(node);
  cluster.write(1_000);
  cluster.shutDown(survivor);
  sim.boot(survivor);
  cluster.write(1_000);
  const story = writeStory(cluster.collect());
  expect(kindsIn(story)).toEqual(["shutdown", "transfer", "recovered", "shutdown"]);
  const [a, b] = lost.map(({ id }) => id);
  expect(story.incidents[2].text).toContain(`The recovery removed nodes ${a} and ${b}.`);
  expect(story.sentences[0]).not.toContain("had not recovered");
});

test("names a restore as one incident", () => {
  const cluster = new RecordedCluster();
  const data = cluster.collect();
  const restored = { machine: "history", cause: { kind: "restored" } };
  const nodes = data.nodes.map((node) => ({
    ...node,
    transitions: node.transitions.map((each, at) => (at === 1 ? { ...each, ...restored } : each)),
  }));
  expect(writeStory({ ...data, nodes, from_ms: 0 }).incidents).toMatchObject([
    { kind: "restored", title: "Nodes 1, 2 and 3 started from a backup" },
  ]);
});

test("names an expired certificate", () => {
  const data = new RecordedCluster({ nodes: 1 }).collect();
  const [node] = data.nodes;
  const last = node.transitions.at(-1);
  const expired = { ...last, seq: last.seq + 1, machine: "certificate/api", to: "expired" };
  const nodes = [{ ...node, transitions: [...node.transitions, expired] }];
  expect(writeStory({ ...data, nodes }).sentences[1]).toMatch(
    /^Node 1 ran with an expired certificate for the API from .* no recorded end/,
  );
});

test("names a demotion", () => {
  const cluster = new RecordedCluster({ nodes: 5 });
  const { sim } = cluster;
  const [node] = sim.others(sim.leader());
  sim.kill(node);
  cluster.write(2_000);
  sim.changeMembers({ kind: "demote", id: node.id }).wait();
  cluster.write(400);
  const { incidents } = writeStory(cluster.collect());
  expect(incidents.at(-1).title).toBe(`Node ${node.id} was demoted to a learner`);
});

test("keeps a long incident in the summary, however many brief outages follow", () => {
  const cluster = new RecordedCluster();
  const { sim } = cluster;
  const [follower] = sim.others(sim.leader());
  sim.kill(follower);
  cluster.write(3_000);
  sim.boot(follower);
  cluster.write(1_000);
  for (let count = 0; count < 8; count++) {
    sim.transfer(null).wait();
    cluster.write(40);
  }
  expect(writeStory(cluster.collect()).sentences[1]).toContain("was killed");
});

test("blames the disks, not the network, when the followers' syncs hang", () => {
  const cluster = new RecordedCluster();
  const followers = cluster.sim.others(cluster.sim.leader());
  for (const { disk } of followers) disk.syncDelayMs = () => 3_000;
  cluster.write(2_800);
  for (const { disk } of followers) disk.syncDelayMs = () => 0;
  cluster.write(1_200);
  const story = writeStory(cluster.collect());
  expect(kindsIn(story)).toEqual(["slow_disk"]);
  expect(story.incidents[0].outages).toHaveLength(1);
  expect(story.caveats.join()).toContain("the shortest and the longest time");
  expectOutageInBounds(story, cluster);
});

test("reads no sentence", () => {
  const cluster = new RecordedCluster({ named: true });
  const { sim } = cluster;
  const leader = sim.leader();
  sim.pause(leader);
  cluster.write(2_000);
  sim.resume(leader);
  sim.kill(sim.leader({ except: [leader] }));
  cluster.write(2_000);
  const data = cluster.collect();
  const nodes = data.nodes.map((node) => ({
    ...node,
    transitions: node.transitions.map((each) => ({ ...each, reason: "" })),
  }));
  expect(kindsIn(writeStory(data))).toEqual(["frozen", "killed"]);
  expect(writeStory({ ...data, nodes })).toEqual(writeStory(data));
});

test("names a full quota", () => {
  const cluster = new RecordedCluster({ limitsOf: () => ({ quotaBytes: 100_000 }) });
  cluster.value = "x".repeat(4_000);
  cluster.write(3_000);
  const story = writeStory(cluster.collect());
  expect(kindsIn(story)).toEqual(["quota_full"]);
  expect(story.incidents[0].outages).toMatchObject([{ scope: "additions", to_ms: null }]);
  expect(story.incidents[0].text).toMatch(/the data used [\d.]+ KiB of 97.7 KiB.*not disk space/);
  expect(story.caveats.join()).toContain("which keys filled or freed the quota");
  expectOutageInBounds(story, cluster);
});

test("does not say that writes resumed when a full quota outlasts its leader", () => {
  const cluster = new RecordedCluster({ limitsOf: () => ({ quotaBytes: 100_000 }) });
  cluster.value = "x".repeat(4_000);
  cluster.write(2_000);
  cluster.sim.kill(cluster.sim.leader());
  cluster.write(1_000);
  const [{ kind, outages, text }] = writeStory(cluster.collect()).incidents;
  expect([kind, outages[0].to_ms]).toEqual(["quota_full", expect.any(Number)]);
  expect(text).not.toContain("resumed");
});

test("names full disks", () => {
  const cluster = new RecordedCluster();
  for (const { disk } of cluster.sim.nodes) disk.capacityBytes = disk.usedBytes;
  cluster.value = "x".repeat(20_000);
  cluster.write(3_000);
  const story = writeStory(cluster.collect());
  expect(kindsIn(story)).toEqual(["disk_full"]);
  expectOutageInBounds(story, cluster);
});

test("attributes a transfer to the priority, although the old leader shuts down next", () => {
  const cluster = new RecordedCluster();
  const { sim } = cluster;
  const leader = sim.leader();
  setPriority({ kit: sim }, sim.others(leader)[0], 80);
  while (sim.leader() === leader) cluster.write(100);
  cluster.write(200);
  cluster.shutDown(leader);
  cluster.write(2_000);
  const { incidents } = writeStory(cluster.collect());
  expect(incidents.find(({ kind }) => kind === "transfer").text).toContain("a higher priority");
});

test("attributes a transfer to the hung disk of the leader", () => {
  const cluster = new RecordedCluster();
  cluster.sim.leader().disk.syncDelayMs = () => null;
  cluster.write(10_000);
  const { incidents } = writeStory(cluster.collect());
  expect(incidents.map(({ text }) => text).join()).toContain("whose disk hung, transferred");
});

test("attributes a transfer to the replay of the leader", () => {
  const cluster = new RecordedCluster();
  const { sim } = cluster;
  const [restarted] = sim.others(sim.leader());
  cluster.write(1_000);
  sim.kill(restarted);
  bootReplaying(sim.cluster, restarted);
  cluster.write(1_000);
  sim.transfer(restarted).wait();
  sim.run(3_000);
  cluster.write(1_000);
  const { incidents } = writeStory(cluster.collect());
  expect(incidents.map(({ text }) => text).join()).toContain("replaying its log, transferred");
});

test("names a replaced disk, and calls nodes by their names", () => {
  const cluster = new RecordedCluster({ named: true });
  const { sim } = cluster;
  const leader = sim.leader();
  sim.wipe(leader);
  cluster.write(1_000);
  sim.boot(leader);
  cluster.write(2_000);
  sim.until(() => leader.running !== null);
  cluster.write(1_000);
  const story = writeStory(cluster.collect());
  expect(story.incidents.map(({ title }) => title)).toEqual([
    `The leader, node ${leader.name}, stopped`,
    `Node ${leader.name} came back with an empty data directory and replaced itself`,
  ]);
  expectOutageInBounds(story, cluster);
});

test("does not date a kill by the freeze before it", () => {
  const cluster = new RecordedCluster();
  const [follower] = cluster.sim.others(cluster.sim.leader());
  cluster.sim.pause(follower);
  cluster.write(8_000);
  cluster.sim.kill(follower);
  cluster.write(1_200);
  const [{ text }] = writeStory(cluster.collect()).incidents;
  expect(text).toMatch(/stopped responding .*, and was killed, .*, possibly after hanging/);
});

test("shows a stall before the first sample apart from the start", () => {
  const cluster = new RecordedCluster();
  const { sim } = cluster;
  const [follower] = sim.others(sim.leader());
  sim.kill(follower);
  cluster.write(600);
  sim.boot(follower);
  cluster.write(40);
  sim.pause(follower);
  cluster.write(2_000);
  const resumedMs = cluster.nowMs;
  sim.resume(follower);
  cluster.write(1_000);
  expect(writeStory(cluster.collect()).incidents).toMatchObject([
    { kind: "killed" },
    { kind: "frozen", to_ms: Math.round(resumedMs) },
  ]);
});

test("tells one outage, and names the missing journal, if its leader was replaced later", () => {
  const cluster = new RecordedCluster({ named: true });
  const { sim } = cluster;
  const leader = sim.leader();
  const [frozen, killed] = sim.others(leader);
  sim.pause(frozen);
  sim.kill(killed);
  cluster.write(6_000);
  sim.resume(frozen);
  cluster.write(3_000);
  sim.boot(killed);
  cluster.write(3_000);
  const { to_ms } = cluster.collect();
  sim.wipe(leader);
  sim.boot(leader);
  cluster.write(2_000);
  sim.until(() => leader.running !== null);
  cluster.write(1_000);
  const story = writeStory({ ...cluster.collect(), to_ms: to_ms - 2_000 });
  expect(kindsIn(story).toSorted()).toEqual(["frozen", "killed"]);
  expect(story.incidents.flatMap(({ outages }) => outages)).toHaveLength(1);
  expect(story.caveats.join()).toContain(`node ${leader.name} until it was removed or replaced`);
  expectOutageInBounds(story, cluster);
});
