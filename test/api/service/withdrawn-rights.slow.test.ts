/**
 * Sends every route and every etcd method for callers that lack a right, or have just lost it, to a
 * leader, to a lagging follower and to a node that replays its log.
 */
import { describe, expect, test } from "bun:test";
import { METHODS, type MethodPath } from "../../../src/api/etcd/protocol/methods";
import { etcdCalls } from "../../../src/api/etcd/service";
import { hashToken, makeToken } from "../../../src/api/service/auth/secrets";
import { OPERATOR } from "../../../src/model/access";
import { LEVEL_MAX } from "../../../src/model/levels";
import { createCryptography } from "../../../src/platform/cryptography";
import { inspect } from "../../support/inspect";
import { LEARNER, METHOD_SAMPLES, outcomeOf } from "../etcd/method-rights";
import { contextOf, testEtcd } from "../etcd/test-calls";
import { ROUTES, statusOf } from "../rest/accounts/route-rights";
import { testApi } from "../rest/test-api";
import { type TestNode, testNode } from "../rest/test-node";

type Outcome = "passes" | "unauthenticated" | "forbidden" | "unavailable";

interface Endpoint {
  readonly name: string;
  readonly needs: "none" | "account" | "right";
  readonly isLocal: boolean;
  readonly stale: object | undefined;
  send(api: ReturnType<typeof testApi>, token?: string, changes?: object): Promise<Outcome>;
}

const OUTCOME_BY_STATUS: Readonly<Record<number, Outcome>> = {
  401: "unauthenticated",
  403: "forbidden",
  503: "unavailable",
  504: "unavailable",
};

const routes = Object.entries(ROUTES).map(
  ([name, { isLocal = false, needs, stale }]): Endpoint => ({
    name,
    needs: needs === "none" ? "none" : ["account", "totals"].includes(needs) ? "account" : "right",
    isLocal,
    stale,
    send: async ({ api }, token, changes) =>
      OUTCOME_BY_STATUS[await statusOf(api, name, token, changes)] ?? "passes",
  }),
);

const methods = Object.entries(METHOD_SAMPLES).map(
  ([name, { isLocal = false, needs, stale }]): Endpoint => ({
    name,
    needs,
    isLocal,
    stale,
    async send({ service }, token, changes) {
      const context = { ...contextOf(), metadata: new Map(token ? [["token", token]] : []) };
      const outcome = await outcomeOf(etcdCalls(service), name as MethodPath, context, changes);
      if (outcome.includes("permission denied")) return "forbidden";
      return /user name|auth token/.test(outcome) ? "unauthenticated" : (outcome as Outcome);
    },
  }),
);

const staleReads = [...routes, ...methods]
  .filter(({ stale }) => stale !== undefined)
  .map(
    (endpoint): Endpoint => ({
      ...endpoint,
      name: `${endpoint.name}, stale`,
      isLocal: true,
      send: (api, token) => endpoint.send(api, token, endpoint.stale),
    }),
  );

const TOKEN = makeToken(createCryptography());
const ALL_RIGHTS = { read: [""], write: [""], cluster: "administer" };
const NO_RIGHTS = { read: [], write: [], cluster: "none" };

/** The accounts, in which the caller has these rights or no account. */
function accessWith(rights: object | null, isEnabled = true) {
  const admin = { id: 1, name: "admin", authMethod: { kind: "certificate" }, ...ALL_RIGHTS };
  const authMethod = { kind: "token", hash: hashToken(TOKEN), expiresMs: null };
  const own = rights === null ? [] : [{ id: 2, name: "caller", authMethod, ...rights }];
  return { isEnabled, lastId: 2, accounts: [admin, ...own] };
}

/** Each caller, with the accounts before and after the last change. */
const CALLERS = {
  "an anonymous caller": { before: accessWith(null, false), after: accessWith(null) },
  "an account without rights": {
    token: TOKEN,
    before: accessWith(NO_RIGHTS),
    after: accessWith(NO_RIGHTS),
  },
  "an account that has lost its rights": {
    token: TOKEN,
    before: accessWith(ALL_RIGHTS),
    after: accessWith(NO_RIGHTS),
  },
  "a removed account": { token: TOKEN, before: accessWith(ALL_RIGHTS), after: accessWith(null) },
};
type Access = ReturnType<typeof accessWith>;

/** What a node responds that has these accounts. */
function expectedOutcome({ needs }: Endpoint, { accounts, isEnabled }: Access): Outcome {
  const own = accounts.find(({ name }) => name === "caller");
  if (needs === "none" || !isEnabled) return "passes";
  if (own === undefined) return "unauthenticated";
  return needs === "right" && own.cluster === "none" ? "forbidden" : "passes";
}

/** A cluster with a learner and an unfinished upgrade, so that every sample could change it. */
async function startCluster() {
  const follower = testNode({ nodes: 3, held: "all" });
  const leader = follower.peer(2);
  await leader.commit({ op: "raiseLevel", level: LEVEL_MAX - 1 });
  const { peerURLs } = LEARNER;
  await testEtcd({ node: leader }).call("/etcdserverpb.Cluster/MemberAdd", {
    peerURLs,
    isLearner: true,
  });
  await leader.put([["app/a", "1"]]);
  const setAccess = async (access: Access) => {
    const expectedIndex = leader.projection.access.index;
    const { kind } = await leader.commit({ op: "access", expectedIndex, access }, OPERATOR);
    expect(kind).toBe("accessChanged");
  };
  return { follower, leader, setAccess };
}

/** Everything that only a caller with a right can change. */
function protectedState(leader: TestNode) {
  const { access, compactedRevision, level, revision } = leader.projection;
  const { configuration } = inspect(leader.simulated).raft;
  const { alarms } = leader.handle.status;
  return { access, alarms, compactedRevision, configuration, level, revision, term: leader.term };
}

test("every route and every method has an expectation", () => {
  const served = testApi().api.routes.map(({ method, path }) => `${method} ${path}`);
  const expected = [...routes, ...methods].map(({ name }) => name);
  expect(expected.toSorted()).toEqual([...served, ...Object.keys(METHODS)].toSorted());
});

describe.each(Object.entries(CALLERS))("%s", (_, { after, before, token }) => {
  /** Compares the outcomes of all endpoints, so that a failure lists every wrong one. */
  async function expectOutcomes(
    leader: TestNode,
    prepare: () => Promise<ReturnType<typeof testApi>>,
    allowed: (endpoint: Endpoint) => readonly Outcome[],
  ): Promise<void> {
    const wrong: string[] = [];
    for (const endpoint of [...routes, ...methods, ...staleReads]) {
      const api = await prepare();
      const state = protectedState(leader);
      const outcome = await endpoint.send(api, token);
      if (!allowed(endpoint).includes(outcome)) wrong.push(`${endpoint.name}: ${outcome}`);
      if (!Bun.deepEquals(protectedState(leader), state)) wrong.push(`${endpoint.name}: changed`);
    }
    expect(wrong).toEqual([]);
  }

  test("on the leader", async () => {
    const { leader, setAccess } = await startCluster();
    const api = testApi({ node: leader });
    await setAccess(before);
    await api.service.authenticate({ token });
    await setAccess(after);
    await expectOutcomes(
      leader,
      async () => api,
      (endpoint) => [expectedOutcome(endpoint, after)],
    );
  });

  test("on a follower that has not received the change", async () => {
    const { follower, leader, setAccess } = await startCluster();
    const api = testApi({ node: follower });
    const fallBehind = async () => {
      if (follower.projection.access.index < leader.projection.access.index) return api;
      await setAccess(before);
      follower.run(400);
      follower.fallBehind(100);
      await setAccess(after);
      expect(follower.projection.access.access).toMatchObject(before);
      expect(follower.projection.access.index).toBeLessThan(leader.projection.access.index);
      return api;
    };
    await expectOutcomes(leader, fallBehind, (endpoint) => {
      const outcome = expectedOutcome(endpoint, endpoint.isLocal ? before : after);
      // The second check of a write does not say whether the account or its right is missing.
      return outcome === "unauthenticated" ? [outcome, "forbidden"] : [outcome];
    });
  });

  test("on a follower that has not replayed the change", async () => {
    const { follower, leader, setAccess } = await startCluster();
    await setAccess(before);
    await setAccess(after);
    follower.run(200);
    // The commit of the last entry is not on disk, so the node stops short of it.
    follower.simulated.kill();
    follower.simulated.boot();
    const replaying = follower.peer(1);
    replaying.stopApplying();
    replaying.run(1000);
    const api = testApi({ node: replaying, sharesTime: true });
    // A refusal waits for the replay. So does a request that needs the current state.
    await expectOutcomes(
      leader,
      async () => api,
      (endpoint) => {
        if (expectedOutcome(endpoint, after) !== "passes") return ["unavailable"];
        return endpoint.isLocal ? ["passes"] : ["passes", "unavailable"];
      },
    );
    expect(replaying.projection.access.access).toMatchObject(before);
    expect(replaying.handle.pendingAccess).toHaveLength(1);
  });
});
