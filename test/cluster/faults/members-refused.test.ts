/** Each invalid membership request gets a specific error and changes nothing. */
import { expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { type Cluster, withCluster } from "../harness/cluster";
import { eventually, pause } from "../harness/deadline";
import {
  becomes,
  change,
  expectRemovedExit,
  grow,
  membersBy,
  membershipRequest,
  peerAddressOf,
  shrink,
} from "../harness/members";
import type { NodeProcess } from "../harness/node-process";
import { freePort } from "../harness/ports";
import { refusal } from "../harness/refused-start";

type ClientRequest = readonly [method: string, path: string, body?: object];

/** Sends the requests to each of `nodes` and expects the same errors from all. */
async function expectRefusals(
  cluster: Cluster,
  [method, path, body]: ClientRequest,
  expected: { status: number; code: string; detail: string },
) {
  for (const via of cluster.nodes) {
    const reply = await membershipRequest(cluster, via, method, path, body && { body });
    expect(reply).toMatchObject({ ok: false, outcome: "not_applied", ...expected });
  }
}

const address = () => `127.0.0.1:${freePort()}`;
const conflict = (detail: string) => ({ status: 409, code: "membership_conflict", detail });
const unknown = (detail: string) => ({ status: 404, code: "not_found", detail });
const invalid = (detail: string) => ({ status: 400, code: "invalid_request", detail });

test("rejects unknown, duplicate, removed and malformed IDs and addresses", () =>
  withCluster({}, async (cluster) => {
    const [one, two] = cluster.nodes;
    if (!one || !two) throw new Error("three nodes");
    await grow(cluster, cluster.newcomer(4));
    await shrink(cluster, cluster.node(4));
    const { members } = await membersBy(cluster, one);

    const add = (id: unknown, peer_address: string): ClientRequest => [
      "POST",
      "members",
      { id, peer_address },
    ];
    const cases: readonly (readonly [ClientRequest, ReturnType<typeof conflict>])[] = [
      [["DELETE", "members/99"], unknown("node 99 is not a member")],
      [["PUT", "members/99", { learner: false }], unknown("node 99 is not a member")],
      [["PUT", "members/99", { peer_address: address() }], unknown("node 99 is not a member")],
      [["DELETE", "members/4"], unknown("node 4 was removed")],
      [["POST", "transfer-leadership", { to: 99 }], unknown("node 99 is not a member")],
      [add(1, address()), conflict("node 1 is already a member")],
      [add(4, address()), conflict("node 4 was removed, and ids cannot be reused")],
      [add(5, peerAddressOf(two)), conflict(`${peerAddressOf(two)} is the peer address of node 2`)],
      [
        ["PUT", "members/1", { peer_address: peerAddressOf(two) }],
        conflict(`${peerAddressOf(two)} is the peer address of node 2`),
      ],
      [["PUT", "members/1", { learner: false }], conflict("node 1 is already a voter")],
      [
        ["PUT", "members/1", { learner: true }],
        conflict(
          "node 1 is a voter, and a voter cannot be demoted: remove it and add a new node with " +
            "learner=true",
        ),
      ],
    ];
    for (const [request, expected] of cases) await expectRefusals(cluster, request, expected);

    const blamed = async ([method, path, body]: ClientRequest, part: string) => {
      const reply = await membershipRequest(cluster, two, method, path, body && { body });
      expect(reply).toMatchObject({ status: 400, code: "invalid_request" });
      expect(!reply.ok && reply.detail).toContain(part);
    };
    for (const malformed of ["", "here", "127.0.0.1", "127.0.0.1:0", "127.0.0.1:99999", "h h:1"]) {
      await blamed(add(5, malformed), "peer_address");
      await blamed(["PUT", "members/1", { peer_address: malformed }], "peer_address");
    }
    for (const id of [0, -1, 1.5, "5", null]) await blamed(add(id, address()), "id");
    await expectRefusals(
      cluster,
      ["PUT", "members/1", { peer_address: address(), learner: false }],
      invalid("the body must have either peer_address or learner, not both"),
    );
    // None of the requests changed the membership.
    expect((await membersBy(cluster, one)).members.map(({ id }) => id)).toEqual(
      members.map(({ id }) => id),
    );
    await cluster.writable();
  }));

test("a lagging learner is not promoted, and an absent one can be removed", () =>
  withCluster({}, async (cluster) => {
    const via = cluster.inTurn();
    const leader = await cluster.leader();
    const node = cluster.newcomer(4);
    const body = { id: 4, peer_address: peerAddressOf(node) };
    await change(cluster, via, "POST", "members?learner=true", { body });
    const { last_log_index } = await cluster.self(leader);
    await expectRefusals(
      cluster,
      ["PUT", "members/4", { learner: false }],
      conflict(`node 4 lags: it has 0 of ${last_log_index} entries and has not stayed caught up`),
    );
    await expectRefusals(
      cluster,
      ["POST", "transfer-leadership", { to: 4 }],
      conflict("node 4 is a learner, and only a voter can be the leader"),
    );
    node.start();
    await becomes(cluster, { node, via }, "learner");
    await eventually("its promotion", EVENT_MS_MAX, async () => {
      const reply = await membershipRequest(cluster, via, "PUT", "members/4", {
        body: { learner: false },
      });
      return reply.ok ? true : null;
    });
    await becomes(cluster, { node, via }, "voter");
    expect(await node.stop()).toBe(0);
    await change(cluster, via, "DELETE", "members/4");

    const neverThere = { id: 5, peer_address: address() };
    await change(cluster, via, "POST", "members", { body: neverThere });
    await change(cluster, via, "DELETE", "members/5");
    await change(cluster, via, "POST", "members", { body: neverThere });
  }));

test("a concurrent membership change is rejected and names the pending one", () =>
  // The election timeout is how long the leader stays in office without followers.
  withCluster({ flags: ["--election-timeout", "3s"] }, async (cluster) => {
    const leader = await cluster.leader();
    const followers = cluster.others(leader);
    for (const node of followers) node.signal("SIGSTOP");
    const add = (id: number) => ({ body: { id, peer_address: address() }, timeoutMs: 5_000 });
    const first = membershipRequest(cluster, leader, "POST", "members", add(4));
    await pause(50);
    const second = await membershipRequest(cluster, leader, "POST", "members", add(5));
    expect(second).toMatchObject({ status: 409, outcome: "not_applied", isRetryable: true });
    expect(!second.ok && second.detail).toMatch(
      /^another change, entry \d+, is not committed yet: send one at a time$/,
    );
    for (const node of followers) node.signal("SIGCONT");
    const firstReply = await first;
    await cluster.writable();
    await cluster.caughtUp();
    const { members } = await membersBy(cluster, leader);
    const ids = members.map(({ id }) => id);
    expect(ids).not.toContain(5);
    if (firstReply.ok) expect(ids).toContain(4);
    else expect(firstReply.outcome).toBe("unknown");
  }));

test("rejects a change that would leave no voter", () =>
  withCluster({ size: 1 }, async (cluster) => {
    await expectRefusals(
      cluster,
      ["DELETE", "members/1?force=true"],
      conflict("node 1 is the last voter"),
    );
    const noTarget = await membershipRequest(
      cluster,
      cluster.node(1),
      "POST",
      "transfer-leadership",
    );
    expect(noTarget).toMatchObject({ status: 409, outcome: "not_applied" });
    await cluster.writable();
  }));

/** Returns the node with an empty data directory. */
function wiped(node: NodeProcess): NodeProcess {
  rmSync(node.options.dataDirectory, { recursive: true, force: true });
  return node;
}

test("a node cannot join itself, or start with an empty disk or a removed ID", () =>
  withCluster({}, async (cluster) => {
    const node = cluster.newcomer(4);
    const own = `127.0.0.1:${node.apiPort}`;
    expect(await refusal({ ...node.options, flags: ["--join", own] })).toContain(
      `balsa: bad_flag: --join ${own} points to this node itself: use the API address of a member`,
    );
    await grow(cluster, node);
    await node.kill();
    expect(await refusal(wiped(node).options)).toContain(
      "balsa: wiped: node 4 has run before, but this data directory is empty",
    );
    const via = cluster.node(2);
    await change(cluster, via, "DELETE", "members/4");
    cluster.dismiss(node);
    expect(await refusal(wiped(node).options)).toContain(
      "balsa: bad_flag: --id 4 was removed from the cluster, and ids cannot be reused",
    );

    const founder = cluster.node(1);
    await founder.kill();
    await cluster.writable();
    expect(await refusal(wiped(founder).options)).toContain("balsa: wiped: ");
    await change(cluster, via, "DELETE", "members/1");
    cluster.dismiss(founder);
    wiped(founder).start();
    await expectRemovedExit(founder);
    await cluster.writable([via]);
  }));
