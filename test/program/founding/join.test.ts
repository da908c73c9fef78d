import { afterEach, describe, expect, test } from "bun:test";
import { StartupError } from "../../../src/model/errors";
import { clusterId, initialConfiguration, nodeId } from "../../../src/model/types";
import {
  awaitMembership,
  fetchMembers,
  type MembersView as View,
} from "../../../src/program/founding/join";
import { credentialsOf } from "../../support/certificates";

const voter = {
  id: 1,
  peer_address: "h:9081",
  address: "h:8081",
  state: "voter",
  voter: true,
  stays_learner: false,
  healthy: true,
  last_log_index: 7,
  version: "0.14.0",
} as const;
const before: View = {
  cluster_id: "c0ffee",
  leader_id: 1,
  index: 3,
  committed: true,
  members: [voter],
  removed: [3],
  founders: [{ id: 1, peer_address: "h:9081" }],
};
const joining = {
  ...voter,
  id: 4,
  peer_address: "h:9084",
  state: "joining",
  voter: false,
} as const;
const added: View = { ...before, members: [voter, joining] };

/** Runs the join of node `id` against scripted rounds, each with a member list or an error. */
async function join(id: number, rounds: readonly Readonly<Record<string, View | string>>[]) {
  const lines: string[] = [];
  let round = 0;
  const joinInfo = await awaitMembership({
    nodeId: nodeId(id),
    addresses: Object.keys(rounds[0] ?? {}),
    logger: (level, message) => lines.push(`${level} ${message}`),
    fetchMembers: async (address) => {
      const answer = rounds[round]?.[address] ?? "no such member";
      if (typeof answer === "string") throw new Error(answer);
      return answer;
    },
    pause: async (delayMs) => {
      expect(delayMs).toBe(1000);
      round++;
    },
  });
  return { joinInfo, lines, rounds: round + 1 };
}

const refusalOf = (id: number, view: View) =>
  join(id, [{ "h:8081": view }]).then(
    () => expect.unreachable(),
    (error) => {
      expect(error).toBeInstanceOf(StartupError);
      return { code: error.code, message: error.message };
    },
  );

describe("a node that is being added", () => {
  test("gets the cluster id, the founding members and its own address", async () => {
    const { joinInfo, lines } = await join(4, [{ "h:8081": added }]);
    expect(joinInfo).toEqual({
      clusterId: clusterId("c0ffee"),
      founders: initialConfiguration([{ id: nodeId(1), peerAddress: "h:9081", diskId: null }]),
      peerAddress: "h:9084",
    });
    expect(lines).toEqual([]);
  });

  test("tries each address and uses the first that lists it as a member", async () => {
    const { lines } = await join(4, [{ "h:1": "refused", "h:2": before, "h:3": added }]);
    expect(lines).toEqual([]);
  });

  test("retries every second and logs each reason once", async () => {
    const { lines, rounds } = await join(4, [
      { "h:8081": "refused" },
      { "h:8081": "refused" },
      { "h:8081": before },
      { "h:8081": before },
      { "h:8081": "refused" },
      { "h:8081": added },
    ]);
    expect(rounds).toBe(6);
    const unanswered = "warn waiting to join: h:8081 does not respond (refused)";
    expect(lines).toEqual([
      unanswered,
      "warn waiting to join: node 4 is not a member yet; add it with POST " +
        '/v1/cluster/members {"id":4,"peer_address":"host:port of its peer port"} at h:8081',
      unanswered,
    ]);
  });

  test("is rejected if the removal of its id is committed", async () => {
    expect(await refusalOf(3, before)).toEqual({
      code: "bad_flag",
      message:
        "--id 3 was removed from the cluster, and ids cannot be reused: add this node under " +
        "a new one",
    });
    const { lines } = await join(3, [
      { "h:8081": { ...before, committed: false } },
      { "h:8081": { ...added, members: [{ ...joining, id: 3 }], removed: [] } },
    ]);
    expect(lines).toHaveLength(1);
  });

  test("is rejected if its id was active before and its directory is empty", async () => {
    for (const state of ["learner", "voter"] as const) {
      const known = { ...added, members: [{ ...joining, state }] };
      expect(await refusalOf(4, known)).toMatchObject({
        code: "wiped",
        message: expect.stringContaining("node 4 has run before"),
      });
    }
  });
});

describe("fetching the member list over HTTP", () => {
  const servers: { stop(force: boolean): unknown }[] = [];
  afterEach(() => {
    for (const server of servers.splice(0)) server.stop(true);
  });
  const answering = (body: unknown, status = 200, tls?: Bun.TLSOptions) => {
    const paths: string[] = [];
    const server = Bun.serve({
      ...(tls && { tls }),
      port: 0,
      hostname: "127.0.0.1",
      fetch: ({ url }) => {
        paths.push(new URL(url).pathname);
        return Response.json(body, { status });
      },
    });
    servers.push(server);
    return { address: `127.0.0.1:${server.port}`, paths };
  };

  test("returns the member list", async () => {
    const { address, paths } = answering(added);
    expect(await fetchMembers(address)).toEqual(added);
    expect(paths).toEqual(["/v1/cluster/members"]);
  });
  test("ignores fields from a later release", async () => {
    const { address } = answering({ ...added, epoch: 7, members: [{ ...voter, rack: "a" }] });
    expect(await fetchMembers(address)).toEqual({ ...added, members: [voter] });
  });
  test("rejects any other response", async () => {
    const answers: readonly (readonly [body: unknown, status: number, reason: string])[] = [
      [{ detail: "shutting down" }, 503, "it responded with 503: shutting down"],
      [{ ...added, cluster_id: 7 }, 200, "it responded with 200, which is not a list of members"],
      ["hello", 200, "it responded with 200, which is not a list of members"],
      [null, 404, "it responded with 404, which is not a list of members"],
    ];
    for (const [body, status, reason] of answers) {
      await expect(fetchMembers(answering(body, status).address)).rejects.toThrow(reason);
    }
  });
  test("uses this node's certificates, and plain HTTP only for http://", async () => {
    const credentials = credentialsOf({ hosts: ["127.0.0.1"] });
    const secured = answering(added, 200, { ...credentials, requestCert: true });
    expect(await fetchMembers(secured.address, { credentials })).toEqual(added);
    const plain = answering(added);
    await expect(fetchMembers(plain.address, { credentials })).rejects.toThrow();
    expect(await fetchMembers(`http://${plain.address}`, { credentials })).toEqual(added);
  });
  test("sends a token unencrypted only to loopback, or with http://", async () => {
    const { address, paths } = answering(added);
    // This reaches the server too, but is not a loopback address.
    const other = address.replace("127.0.0.1", "0.0.0.0");
    await expect(fetchMembers(other, { token: "admin:secret" })).rejects.toThrow();
    expect(paths).toEqual([]);
    for (const allowed of [address, `http://${other}`]) {
      expect(await fetchMembers(allowed, { token: "admin:secret" })).toEqual(added);
    }
    expect(await fetchMembers(other)).toEqual(added);
  });
  test("bypasses the proxy in the environment", async () => {
    const { address, paths } = answering(added);
    const proxy = answering("a proxy");
    const { http_proxy: before } = process.env;
    process.env.http_proxy = `http://${proxy.address}`;
    try {
      expect(await fetchMembers(address)).toEqual(added);
    } finally {
      if (before === undefined) delete process.env.http_proxy;
      else process.env.http_proxy = before;
    }
    expect([paths.length, proxy.paths.length]).toEqual([1, 0]);
  });
  test("fails with a reason if the connection is refused", async () => {
    const { address } = answering(added);
    servers.pop()?.stop(true);
    await expect(fetchMembers(address)).rejects.toThrow();
  });
});
