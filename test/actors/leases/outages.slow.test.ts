/** What expires when, after failovers and outages of a simulated cluster with real clients. */
import { describe, expect, test } from "bun:test";
import { once } from "node:events";
import { inspect } from "../../support/inspect";
import { HOLDERS, OutageStage } from "./outage-stage";

const followers = ({ sim }) => sim.others(sim.leader());

const reachableAfter =
  (lateMs, outage = (stage) => stage.restart(5000)) =>
  (stage) =>
    stage.unreachable(async () => {
      await outage(stage);
      await stage.pass(lateMs);
    });

const returnOver48s =
  (midway = () => {}) =>
  async (stage) => {
    for (const host of stage.holders) for (const node of stage.sim.nodes) host.cut(node);
    await stage.restart(5000);
    for (const [index, host] of stage.holders.entries()) {
      await stage.pass(4000);
      host.heal();
      if (index === HOLDERS / 2) await midway(stage);
    }
  };

const repeat = (count, step) => async (stage) => {
  for (let round = 0; round < count; round++) await step(stage);
};

const failover = (fault) => (stage) => {
  stage.sim[fault](stage.sim.leader());
  return stage.awaitLeader();
};

const noOutage = (stage) => stage.awaitLeader();

async function restartGracefully(stage) {
  await stage.awaitLeader();
  for (const node of stage.sim.nodes) {
    await stage.settle(node.running.actor.handOver());
    await stage.restart(1000, [node]);
    await stage.pass(2000);
  }
}

async function freezeAll(stage) {
  for (const node of stage.sim.nodes) node.pause();
  await stage.pass(20_000);
  for (const node of stage.sim.nodes) node.resume();
  await stage.awaitLeader();
}

/** Seconds from the first leader until something with a TTL of 10 s is gone, without a grace. */
const ON_TIME = [7, 12];

/** `dead` is the range for the dead registration and worker, and `lock` for the lock and TTL. */
const SITUATIONS = {
  "the leader is killed": { play: failover("kill") },
  "the leader loses power": { play: failover("losePower") },
  "leadership moves every 2 s": {
    play: repeat(15, async (stage) => {
      await stage.awaitLeader();
      stage.sim.transfer(null);
      await stage.pass(2000);
    }),
  },
  "a graceful rolling restart beside leases of 10 to 120 s": {
    otherTtlsMs: [30_000, 60_000, 120_000],
    play: restartGracefully,
  },
  // A killed leader returns to a new term, which it cannot distinguish from an outage.
  "the nodes are killed one by one": {
    async play(stage) {
      for (const node of stage.sim.nodes) {
        await stage.restart(1000, [node]);
        await stage.pass(3000);
      }
    },
    dead: [7, 31],
  },
  "the leader is killed every 4 s": {
    play: repeat(36, async (stage) => {
      await stage.restart(1000, [stage.sim.leader()]);
      await stage.pass(3000);
    }),
    dead: [7, 140],
  },
  "a full restart of 2 s": { play: (stage) => stage.restart(2000), dead: [15, 20] },
  "a full restart of 60 s": { play: (stage) => stage.restart(60_000), dead: [15, 20] },
  "a full restart beside a lease of 120 s": {
    otherTtlsMs: [120_000],
    idleMs: 25_000,
    play: (stage) => stage.restart(2000),
    dead: [15, 20],
  },
  "no quorum for 6 s": { play: (stage) => stage.restart(6000, followers(stage)), dead: [15, 20] },
  "no quorum for 60 s, and reachable 10 s late": {
    play: reachableAfter(10_000, (stage) => stage.restart(60_000, followers(stage))),
    dead: [25, 29],
  },
  "all nodes freeze, and are reachable 12 s late": {
    play: reachableAfter(12_000, freezeAll),
    dead: [27, 31],
  },
  "a restart, reachable 5 s late": { play: reachableAfter(5000), dead: [20, 24] },
  "a restart, reachable 8 s late": { play: reachableAfter(8000), dead: [23, 27] },
  "a restart, reachable 12 s late": { play: reachableAfter(12_000), dead: [27, 31] },
  "the same with one node": { nodes: 1, play: reachableAfter(12_000), dead: [27, 31] },
  "the same with the grace turned off": {
    limits: { leaseGraceMs: 0 },
    play: reachableAfter(12_000),
    lost: HOLDERS,
  },
  "a restart, reachable 30 s late": { play: reachableAfter(30_000), dead: [15, 17], lost: HOLDERS },
  "the same with a grace of 40 s": {
    limits: { leaseGraceMs: 40_000 },
    play: reachableAfter(30_000),
    dead: [70, 74],
  },
  "a restart, and holders return over 48 s": { play: returnOver48s(), dead: [63, 70] },
  "the same, and the leader is killed midway": {
    play: returnOver48s(failover("kill")),
    dead: [63, 70],
  },
  "the same, and a follower restarts and leads midway": {
    play: returnOver48s(async (stage) => {
      const [follower] = followers(stage);
      await stage.restart(500, [follower]);
      await stage.pass(3000);
      stage.sim.transfer(follower);
    }),
    dead: [66, 74],
  },
  // The limit of 120 s counts cluster time, which stops in each crash.
  "all nodes crash every 8 s": {
    play: repeat(24, async (stage) => {
      await stage.restart(500);
      await stage.pass(7000);
    }),
    dead: [129, 165],
    lock: [7, 14],
  },
  "a restart, and all holders are dead": {
    play(stage) {
      for (const host of stage.holders) host.kill();
      return stage.restart(2000);
    },
    dead: [15, 17],
  },
  "a restart, and new leases are renewed all the time": {
    async play(stage) {
      await stage.restart(2000);
      const { leases } = stage.addClient().client;
      for (let count = 0; count < 15; count++) {
        const { lease } = await stage.settle(leases.grant(2000));
        await stage.pass(1500);
        await stage.settle(leases.renew(lease));
      }
    },
    dead: [15, 20],
  },
  "healthy nodes are unreachable for 5 s": { play: reachableAfter(5000, noOutage) },
  "healthy nodes are unreachable for 12 s": {
    play: reachableAfter(12_000, noOutage),
    lost: HOLDERS,
  },
};

test.each(Object.entries(SITUATIONS))("%s", async (_, situation) => {
  const { dead = ON_TIME, idleMs = 0, lock = ON_TIME, lost = 0, otherTtlsMs = [] } = situation;
  using stage = new OutageStage(situation);
  for (const ttlMs of otherTtlsMs) await stage.settle(stage.addClient().client.lease({ ttlMs }));
  await stage.addHolders();
  await stage.pass(idleMs);
  await stage.addDeadClient();
  await situation.play(stage);
  await stage.finish();
  expect(stage.lostCount).toBe(lost);
  expect(stage.goneAt.registration).toBeWithin(...dead);
  expect(stage.goneAt.worker).toBeWithin(...dead);
  expect(stage.goneAt.lock).toBeWithin(...lock);
  expect(stage.goneAt.ttl).toBeWithin(...lock);
  if (dead === ON_TIME) expect(stage.graceLog).toEqual([]);
});

test("the leader logs a grace, and every node reports it", async () => {
  using stage = new OutageStage();
  await stage.addHolders();
  await stage.addDeadClient();
  await reachableAfter(13_000)(stage);
  await stage.pass(3000);
  const statuses = () => stage.sim.nodes.map((node) => inspect(node).grace.status);
  const counts = { spared: HOLDERS + 2, renewed: HOLDERS };
  expect(statuses()).toMatchObject([counts, counts, counts]);
  await stage.finish();
  expect(statuses()).toEqual([null, null, null]);
  expect(stage.graceLog).toMatchObject([
    ["lease grace started", { leases: HOLDERS + 3 }],
    ["lease grace ended", counts],
  ]);
});

test("a grace spares 100 keys, but not 101, a new lease or a lock taken meanwhile", async () => {
  using stage = new OutageStage({ limits: { expirySliceUnits: 1 } });
  const { client } = stage.addClient();
  const grant = async (keyCount) => {
    const { lease } = await client.leases.grant(3000);
    const set = (_, index) => client.set(`${lease}/key-${index}`, "", { lease });
    await Promise.all(Array.from({ length: keyCount }, set));
    return lease;
  };
  const remaining = () => stage.state.leases.all().map(({ id }) => `${id}`);
  const spared = await stage.settle(grant(100));
  const empty = await stage.settle(grant(0));
  await stage.settle(grant(101));
  await stage.restart(1000);
  await stage.settle(grant(1));
  await stage.pass(5000);
  expect(remaining()).toEqual([spared, empty]);
  await stage.settle(client.set(`lock/${empty}`, "", { lease: empty }));
  await stage.pass(2000);
  expect(remaining()).toEqual([spared]);
});

describe("a worker that has lost its lease in an outage", () => {
  test.each([0, 6000])("reruns its job once the handler returns after %d ms", async (stopMs) => {
    using stage = new OutageStage();
    const queue = stage.addClient().client.queue("jobs");
    const firstRun = Promise.withResolvers();
    const attempts = [];
    const handler = ({ attempt }) => (attempts.push(attempt) === 1 ? firstRun.promise : null);
    await stage.settle(queue.work(handler, { backoffMs: 0, concurrency: 2 }));
    await stage.settle(queue.add("job"));
    await stage.until(() => attempts.length === 1);
    await stage.restart(20_000);
    await stage.pass(stopMs);
    expect(attempts).toEqual([1]);
    firstRun.resolve();
    await stage.pass(3000);
    expect(attempts).toEqual([1, 2]);
  });

  test("does not wait for a handler that hangs since an earlier outage", async () => {
    using stage = new OutageStage();
    const queue = stage.addClient().client.queue("jobs");
    let runs = 0;
    const handler = (_job, signal) =>
      ++runs === 1 ? new Promise(() => {}) : once(signal, "abort");
    await stage.settle(queue.work(handler, { backoffMs: 0, concurrency: 3, maxAttempts: 9 }));
    await stage.settle(queue.add("job"));
    await stage.until(() => runs === 1);
    await stage.restart(20_000);
    await stage.until(() => runs === 2);
    await stage.restart(20_000);
    await stage.pass(3000);
    expect(stage.state.leases.size).toBe(1);
  });
});
