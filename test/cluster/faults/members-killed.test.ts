/** Kills the new node, the leader or the removed node during a membership change. */
import { expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { hasPrograms } from "../../support/requirements";
import { seededRandom } from "../../support/seeded-random";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { sameContents } from "../harness/bulk";
import { type Cluster, STEADY_LEADER, withCluster } from "../harness/cluster";
import { eventually, pause } from "../harness/deadline";
import { type DiskCall, killingAt, lastDiskOperations } from "../harness/failpoints";
import { foundedWith } from "../harness/founding-data";
import {
  becomes,
  change,
  expectRemovedExit,
  grow,
  membersBy,
  membershipRequest,
  peerAddressOf,
} from "../harness/members";
import type { NodeProcess } from "../harness/node-process";
import { freePort } from "../harness/ports";
import { sized } from "../harness/size";
import { type LinkSpeed, slowProxy } from "../harness/slow-proxy";

const INSTALLED = "installed a snapshot from the leader";

const add = (cluster: Cluster, via: NodeProcess, node: NodeProcess) =>
  change(cluster, via, "POST", "members", {
    body: { id: node.id, peer_address: peerAddressOf(node) },
  });

test("a joining node killed during its snapshot restarts and converges", () =>
  withCluster(
    foundedWith({ keys: sized(100_000, 1_000_000), valueBytes: 100 }),
    async (cluster) => {
      const via = cluster.inTurn();
      const listenPort = freePort();
      const flags = ["--peer", `127.0.0.1:${listenPort}`];
      const joining = cluster.newcomer(4, flags);
      // At full speed, the transfer can finish between two polls.
      let speed: LinkSpeed = { megabitsPerSecond: sized(10, 100) };
      using _proxy = slowProxy(joining.options.peerPort, listenPort, () => speed);
      await add(cluster, via, joining);
      joining.start();
      for (const part of [0, 0.3, 0.6]) {
        const node = part === 0 ? joining : cluster.restarted(joining, { flags });
        await eventually(`${part} of the snapshot`, EVENT_MS_MAX, async () => {
          const { installing } = await cluster.self(node);
          if (!installing) return null;
          return installing.received_bytes > part * installing.total_bytes ? true : null;
        });
        await node.kill();
        expect(node.log()).not.toContain(INSTALLED);
      }
      speed = {};
      const node = cluster.restarted(joining, { flags });
      await becomes(cluster, { node, via }, "voter");
      cluster.admit(node);
      await cluster.writable([node]);
      await cluster.caughtUp();
      await sameContents(cluster);
    },
  ));

/** System calls at which a new node is killed, during and shortly after its first start. */
const FIRST_CALLS: readonly (readonly [call: DiskCall, times: number])[] = [
  ["pwrite64", 4],
  ["fdatasync", 4],
  ["rename", 3],
  ["fsync", 4],
];

test.skipIf(!hasPrograms({ strace: "strace" }))(
  "a joining node survives a kill at each step of its first start",
  () =>
    withCluster({}, async (cluster) => {
      const via = cluster.inTurn();
      const seen = new Set<string>();
      let id = cluster.nodes.length;
      for (const [call, times] of FIRST_CALLS) {
        for (let nth = 1; nth <= times; nth++) {
          const node = cluster.newcomer(++id);
          await change(cluster, via, "POST", "members?learner=true", {
            body: { id, peer_address: peerAddressOf(node) },
          });
          const tracePath = `${cluster.folder}/${call}-${nth}.strace`;
          node.start(killingAt(call, nth, tracePath));
          await eventually(`the end at ${call} ${nth}`, EVENT_MS_MAX, () =>
            node.isRunning ? null : true,
          );
          const { last } = lastDiskOperations(tracePath);
          const hasIdentity = existsSync(node.dataPath("identity.balsa"));
          seen.add(`${last}, ${hasIdentity ? "with" : "without"} an identity`);
          node.start();
          await becomes(cluster, { node, via }, "learner");
          await cluster.catchesUp(node);
          await change(cluster, via, "DELETE", `members/${id}`);
          await expectRemovedExit(node);
        }
      }
      console.log([...seen].sort().join("\n"));
      expect([...seen].some((stage) => stage.endsWith("with an identity"))).toBe(true);
      expect([...seen].some((stage) => stage.endsWith("without an identity"))).toBe(true);
      await cluster.writable();
    }),
);

const ROUNDS = sized(12, 60);
/** Long enough that some changes commit and get a response. */
const DELAY_MS_MAX = 25;

test(`membership outcomes stay correct through ${ROUNDS} leader kills`, () =>
  withCluster({}, async (cluster) => {
    const { below } = seededRandom("changes");
    const outcomes = { applied: 0, not_applied: 0, unknown: 0 };
    for (let round = 0; round < ROUNDS; round++) {
      const leader = await cluster.leader();
      const via = round % 3 === 0 ? leader : cluster.inTurn(cluster.others(leader));
      const id = 10 + round;
      const body = { id, peer_address: `127.0.0.1:${freePort()}` };
      const request = membershipRequest(cluster, via, "POST", "members", {
        body,
        timeoutMs: 10_000,
      });
      await pause(below(DELAY_MS_MAX));
      await leader.kill();
      const reply = await request;
      await cluster.writable();
      leader.start();
      await cluster.catchesUp(leader);
      await cluster.caughtUp();
      for (const node of cluster.nodes) {
        const { members } = await membersBy(cluster, node);
        const isMember = members.some((member) => member.id === id);
        if (reply.ok) expect(isMember).toBe(true);
        else if (reply.outcome === "not_applied") expect(isMember).toBe(false);
        else expect(reply.outcome).toBe("unknown");
      }
      outcomes[
        reply.ok ? "applied" : reply.outcome === "not_applied" ? "not_applied" : "unknown"
      ]++;
      const { members } = await membersBy(cluster, via);
      if (members.some((member) => member.id === id)) {
        await change(cluster, via, "DELETE", `members/${id}`);
      }
    }
    console.log(`outcomes: ${JSON.stringify(outcomes)}`);
    await cluster.writable();
  }));

test("a leader killed while removing itself ends up removed or still a member", () =>
  withCluster({}, async (cluster) => {
    await grow(cluster, cluster.newcomer(4));
    const leader = await cluster.leader();
    const [via] = cluster.others(leader);
    if (!via) throw new Error("four nodes");
    const request = membershipRequest(cluster, via, "DELETE", `members/${leader.id}`);
    await pause(1);
    await leader.kill();
    const reply = await request;
    await cluster.writable(cluster.others(leader));
    const { removed } = await membersBy(cluster, via);
    if (reply.ok) expect(removed).toEqual([leader.id]);
    if (removed.length === 0) await change(cluster, via, "DELETE", `members/${leader.id}`);
    cluster.dismiss(leader);
    leader.start();
    await expectRemovedExit(leader);
    await cluster.writable();
  }));

test("a node removed while down is notified, even after log compaction", () =>
  withCluster({ flags: STEADY_LEADER }, async (cluster) => {
    const leader = await cluster.leader();
    const [gone, via] = cluster.others(leader);
    if (!gone || !via) throw new Error("three nodes");
    const newer = cluster.newcomer(4);
    await grow(cluster, newer, via);
    await gone.kill();
    await change(cluster, via, "DELETE", `members/${gone.id}`);
    cluster.dismiss(gone);
    // Truncate the log past the removal, and restart all nodes to clear their in-memory peer state.
    for (let round = 0; round < 2; round++) {
      await cluster.writable();
      for (const node of cluster.nodes) {
        const taken = await cluster.withClient(node, (client) => client.snapshot());
        if (!taken.ok) throw new Error(`node ${node.id}: ${taken.code} ${taken.detail}`);
      }
    }
    for (const node of cluster.nodes) {
      expect(await node.stop()).toBe(0);
      node.start();
      await cluster.catchesUp(node);
    }
    const { term } = await cluster.status(await cluster.leader());
    gone.start();
    await expectRemovedExit(gone);
    expect((await cluster.status(await cluster.leader())).term).toBe(term);
    await cluster.writable();
  }));
