/** The membership and leadership routes. Their errors are tested in a separate file. */
import { describe, expect, test } from "bun:test";
import { Value } from "@sinclair/typebox/value";
import { MembersAnswer } from "../../../../src/api/rest/schemas";
import { trusted } from "../../../../src/simulation/cluster/pending-request";
import { invalidRequest, type Send, testApi } from "../test-api";

const MEMBERS = "/v1/cluster/members";
const TRANSFER = "/v1/cluster/transfer-leadership";
const newcomer = { id: 4, peer_address: "node-4:9080" };
const addNewcomer = (send: Send, query = "") =>
  send("POST", `${MEMBERS}${query}`, { body: JSON.stringify(newcomer) });
const second = {
  id: 2,
  peer_address: "node-2:9080",
  address: "node-2:8080",
  state: "voter",
  voter: true,
  stays_learner: false,
  healthy: true,
  last_log_index: expect.any(Number),
  version: null,
};
const joining = {
  ...newcomer,
  address: null,
  state: "joining",
  voter: false,
  stays_learner: false,
  healthy: false,
  last_log_index: null,
  version: null,
};

/** Node 1 of three. Node 2 leads, and node 3 is down unless `isWhole`. */
function clusterApi(isWhole = false) {
  const made = testApi({ nodes: 3 });
  const { cluster } = made.node;
  if (!isWhole) cluster.node(3).kill();
  made.node.run(2000);
  return { ...made, startNewcomer: () => cluster.addNode().boot() };
}

describe("reading the membership", () => {
  test("returns the members, founders, removed IDs and log index", async () => {
    const { send, node } = clusterApi();
    await send("DELETE", `${MEMBERS}/3`);
    node.run(200);
    const response = await send("GET", MEMBERS);
    expect(response.status).toBe(200);
    expect(Value.Check(MembersAnswer, response.json())).toBe(true);
    expect(response.json()).toEqual({
      cluster_id: "c0ffee",
      leader_id: 2,
      index: node.position(1).index,
      committed: true,
      members: [{ ...second, id: 1, peer_address: "node-1:9080", address: "node-1:8080" }, second],
      removed: [3],
      founders: [1, 2, 3].map((id) => ({ id, peer_address: `node-${id}:9080` })),
    });
  });

  test("works without a leader", async () => {
    const { send, node } = clusterApi();
    node.isolate();
    expect((await send("GET", MEMBERS)).json()).toMatchObject({ leader_id: null });
  });

  test("returns one member, or 404 if it is unknown or removed", async () => {
    const { send } = clusterApi();
    expect((await send("GET", `${MEMBERS}/2`)).json()).toEqual(second);
    await send("DELETE", `${MEMBERS}/3`);
    for (const [id, detail] of [
      [3, "node 3 was removed"],
      [9, "node 9 is not a member"],
    ]) {
      const response = await send("GET", `${MEMBERS}/${id}`);
      expect(response.status).toBe(404);
      expect(response.json()).toMatchObject({ code: "not_found", detail, outcome: null });
    }
  });
});

describe("adding a node", () => {
  test("responds with 202, the member's state and a Location", async () => {
    const { send, node } = clusterApi();
    const response = await addNewcomer(send);
    expect(response.status).toBe(202);
    expect(response.json()).toEqual(joining);
    expect(response.headers.get("location")).toBe(`${MEMBERS}/4`);
    expect((await send("GET", `${MEMBERS}/4`)).json()).toEqual(joining);
    expect(node.seen("awaitMember")).toEqual([]);
  });

  test("can keep it a learner, and normalizes its address", async () => {
    const { send, node } = clusterApi();
    const body = '{"id":4,"peer_address":"KV4.example:9084"}';
    const response = await send("POST", `${MEMBERS}?learner=true&timeout=2s`, { body });
    expect(response.json()).toMatchObject({
      peer_address: "kv4.example:9084",
      stays_learner: true,
    });
    expect(node.seen("changeMembers")[0]?.change).toMatchObject({ kind: "add", stays: true });
    expect(node.seen("changeMembers")[0]?.timeoutMs).toBeLessThanOrEqual(2_000);
  });

  test("responds with 200 once the new member is a voter, else 202 with its state", async () => {
    const { send, startNewcomer } = clusterApi(true);
    startNewcomer();
    const settled = await addNewcomer(send, "?wait=true");
    expect(settled.status).toBe(200);
    expect(settled.json()).toMatchObject({ id: 4, state: "voter", voter: true });

    const late = clusterApi();
    const waited = await addNewcomer(late.send, "?wait=true&timeout=100ms");
    expect(waited.status).toBe(202);
    expect(waited.json()).toEqual(joining);
    expect(waited.headers.get("location")).toBe(`${MEMBERS}/4`);
    expect(late.node.seen("awaitMember").map(({ timeoutMs }) => timeoutMs)).toEqual([100]);
  });

  test("fails as soon as the awaited member is removed", async () => {
    const { send, node } = clusterApi(true);
    const { clock } = node.cluster;
    const removal = { kind: "changeMembers", change: { kind: "remove", id: 4, force: false } };
    const remove = () =>
      node.cluster.node(1).running.actor.handle.execute(removal, trusted(1000), () => {});
    clock.schedule(500, remove, node.cluster.node(1).process);
    let isLate = false;
    clock.schedule(1000, () => {
      isLate = true;
    });
    const response = await addNewcomer(send, "?wait=true&timeout=30s");
    expect([response.status, isLate]).toEqual([409, false]);
    expect(response.json()).toMatchObject({
      code: "membership_conflict",
      detail: "node 4 was added, but was removed before it had joined",
      outcome: "applied",
      retryable: false,
    });
  });

  test("returns the new member even if this node has not applied the change", async () => {
    const { send, node } = clusterApi();
    const stale = await node.execute({ kind: "members" });
    node.on("members", async () => stale);
    expect((await addNewcomer(send)).json()).toEqual(joining);
  });
});

describe("changing a member", () => {
  const put = (send: Send, id: number, body: object) =>
    send("PUT", `${MEMBERS}/${id}`, { body: JSON.stringify(body) });

  test("moves it to another address", async () => {
    const { send } = clusterApi();
    const response = await put(send, 3, { peer_address: "127.0.0.1:7" });
    expect([response.status, response.json()]).toEqual([
      200,
      expect.objectContaining({ id: 3, state: "voter", peer_address: "127.0.0.1:7" }),
    ]);
    expect((await send("GET", `${MEMBERS}/3`)).json()).toMatchObject({
      peer_address: "127.0.0.1:7",
    });
  });

  test("promotes a learner immediately, and rejects one that lags", async () => {
    const { send, node, startNewcomer } = clusterApi(true);
    startNewcomer();
    await addNewcomer(send, "?learner=true&wait=true");
    node.run(3000);
    expect((await put(send, 4, { learner: false })).json()).toMatchObject({ state: "voter" });
    const body = '{"id":5,"peer_address":"127.0.0.1:9085"}';
    await send("POST", MEMBERS, { body });
    const refused = await put(send, 5, { learner: false });
    expect([refused.status, refused.json()]).toMatchObject([
      409,
      { code: "membership_conflict", detail: expect.stringContaining("node 5 ") },
    ]);
  });

  test("returns the new state even if this node has not applied the change", async () => {
    const { send, node, startNewcomer } = clusterApi(true);
    startNewcomer();
    await addNewcomer(send, "?learner=true&wait=true");
    node.run(3000);
    const stale = await node.execute({ kind: "members" });
    node.on("members", async () => stale);
    expect((await put(send, 4, { learner: false })).json()).toMatchObject({ state: "voter" });
    expect((await put(send, 3, { peer_address: "127.0.0.1:7" })).json()).toEqual({
      ...second,
      id: 3,
      address: "node-3:8080",
      peer_address: "127.0.0.1:7",
    });
  });

  test("never demotes a voter", async () => {
    const { send, node } = clusterApi();
    const demoted = await put(send, 2, { learner: true });
    expect([demoted.status, demoted.json()]).toMatchObject([
      409,
      {
        code: "membership_conflict",
        detail:
          "node 2 is a voter, and a voter cannot be demoted: remove it and add a new node with " +
          "learner=true",
        outcome: "not_applied",
      },
    ]);
    await addNewcomer(send);
    expect((await put(send, 4, { learner: true })).json()).toMatchObject({
      detail: expect.stringContaining(
        "node 4 will be promoted automatically once it has caught up",
      ),
    });
    await send("POST", `${MEMBERS}?learner=true`, {
      body: '{"id":5,"peer_address":"127.0.0.1:9085"}',
    });
    expect((await put(send, 5, { learner: true })).status).toBe(200);
    expect(node.seen("changeMembers")).toHaveLength(2);
  });

  test("accepts only one change at a time, and only for a member", async () => {
    const { send } = clusterApi();
    const detail = "the body must have either peer_address or learner, not both";
    for (const body of [{}, { peer_address: "127.0.0.1:7", learner: false }]) {
      expect((await put(send, 2, body)).json()).toEqual(invalidRequest(detail));
    }
    expect((await put(send, 9, { learner: false })).status).toBe(404);
    expect((await put(send, 2, { peer_address: "node-1:9080" })).json()).toMatchObject({
      status: 409,
      detail: "node-1:9080 is the peer address of node 1",
    });
  });
});

describe("removing a member", () => {
  test("responds with 200 and the index of the log entry", async () => {
    const { send, node } = clusterApi();
    const response = await send("DELETE", `${MEMBERS}/3`);
    expect([response.status, response.json()]).toEqual([
      200,
      { id: 3, removed: true, index: node.position(1).index },
    ]);
    const again = await send("DELETE", `${MEMBERS}/3`);
    expect([again.status, again.json()]).toMatchObject([404, { outcome: "not_applied" }]);
  });

  test("responds with 409 if the quorum would be lost, and 202 if forced", async () => {
    const { send, node } = clusterApi();
    const refused = await send("DELETE", `${MEMBERS}/1`);
    expect([refused.status, refused.json()]).toMatchObject([
      409,
      { detail: expect.stringContaining("2 voters: 2 needed, 1 reachable") },
    ]);
    const forced = await send("DELETE", `${MEMBERS}/1?force=true`);
    expect([forced.status, forced.json()]).toEqual([
      202,
      { id: 1, removed: true, index: node.position(1).index, committed: false },
    ]);
  });
});

describe("leadership transfer", () => {
  for (const [body, leader] of [
    [undefined, 1],
    ["", 1],
    ["{}", 1],
    ['{"to":2}', 2],
  ] as const) {
    test(`with ${body === undefined ? "no body" : `the body '${body}'`}`, async () => {
      const { send } = clusterApi();
      const response = await send("POST", TRANSFER, body === undefined ? {} : { body });
      expect([response.status, response.json()]).toEqual([200, { leader_id: leader }]);
    });
  }
  test("responds with 404 for a non-member and 409 for a learner", async () => {
    const { send } = clusterApi();
    expect((await send("POST", TRANSFER, { body: '{"to":9}' })).status).toBe(404);
    await addNewcomer(send);
    expect((await send("POST", TRANSFER, { body: '{"to":4}' })).status).toBe(409);
  });
});
