/** Requests at the drawn limits on a healthy cluster, and proof that their checks can fail. */
import { expect, test } from "bun:test";
import { LEVEL_MAX } from "../../src/model/levels";
import { LIMITS_SERVED, REQUEST_LIMITS } from "../checker/check-names";
import { LOWEST_LIMITS, SCALED_CEILINGS } from "../checker/draw-limits";
import { fitsFrame } from "../checker/invariants/fits-frame";
import { limitsOf } from "../checker/limits-of";
import { demandDecisions } from "../checker/liveness/limit-liveness";
import { playScript } from "../checker/mutants/script";
import { AMPLIFIED_OUTCOMES, startAmplifiedWrite } from "../checker/workloads/amplified-writes";
import { LIMIT_OUTCOMES } from "../checker/workloads/key-clients";
import { SHAPES } from "../checker/workloads/limit-requests";
import { inspect } from "../support/inspect";

const everyRequest = SHAPES.flatMap((shape) =>
  ["rest", "etcd"].flatMap((via) =>
    [0, 1].map((excess) => ({ shape, excess, via, valueKind: via === "rest" ? "text" : "bytes" })),
  ),
);

/** Sends the requests to a follower, takes a snapshot, and returns the counts of their outcomes. */
function send(requests, setup, recipe = {}) {
  let ends = new Map();
  const play = ({ kit, run }) => {
    kit.until(() =>
      run.cluster.nodes.every(({ running }) => running.projection.level === LEVEL_MAX),
    );
    demandDecisions(run, kit.others(kit.leader()), requests, 5000);
    kit.takeSnapshot(kit.leader()).wait();
    run.keyClients.checkWrittenOnce();
    ends = run.clients.ends;
  };
  playScript({ setup, seedsMax: 1, play }, "1", recipe);
  return ends;
}

test.each([
  ["lowest", LOWEST_LIMITS, false],
  ["highest", SCALED_CEILINGS, true],
])(
  "the %s limits admit every shape up to the last byte and operation",
  (_, requestLimits, streams) => {
    const ends = send(everyRequest, { requestLimits, streams });
    const { bytes, operations } = LIMIT_OUTCOMES;
    // One shape is at both limits, whether or not it has a byte too many.
    expect(Object.fromEntries(ends)).toMatchObject({
      "ok through an API": 18,
      [bytes.at]: 12,
      [bytes.beyond]: 12,
      [operations.at]: 8,
      [operations.beyond]: 6,
    });
  },
);

const setup = { requestLimits: SCALED_CEILINGS };

test.each([
  ["requestBytesMax", 1, "value", "succeeds"],
  ["requestBytesMax", -1, "value", "is refused"],
  ["txnOperationsMax", 1, "operations", "succeeds"],
  ["txnOperationsMax", -1, "operations", "is refused"],
])("detects nodes whose %s is off by %d", (name, error, shape, outcome) => {
  const requestLimits = { ...SCALED_CEILINGS, [name]: SCALED_CEILINGS[name] + error };
  const requests = everyRequest.filter((request) => request.shape === shape);
  expect(() => send(requests, setup, { requestLimits })).toThrow(
    new RegExp(`${REQUEST_LIMITS}.* ${outcome}`),
  );
});

const largestValues = everyRequest.filter(({ shape }) => shape === "value");

test.each([
  [false, fitsFrame.name],
  [true, LIMITS_SERVED],
])("detects a frame that has space for the value only (streams: %p)", (streams, invariant) => {
  const linkLimits = { frameBytesMax: SCALED_CEILINGS.requestBytesMax };
  expect(() => send(largestValues, { ...setup, streams }, { linkLimits })).toThrow(invariant);
});

test("detects a snapshot block that has space for the value only", () => {
  const snapshotBlockBytesMax = SCALED_CEILINGS.requestBytesMax;
  const storeLimits = { ...limitsOf({ segmentBytesMax: 4096 }).storeLimits, snapshotBlockBytesMax };
  expect(() => send(largestValues, setup, { storeLimits })).toThrow("a block is within the size");
});

test("detects a limit on encoded commands that has space for the value only", () => {
  const limits = { ...limitsOf(setup).limits, commandBytesMax: SCALED_CEILINGS.requestBytesMax };
  expect(() => send(largestValues, setup, { limits })).toThrow(
    new RegExp(`${REQUEST_LIMITS}.* is refused`),
  );
});

test.each(["tags", "session"])(
  "a write that amplifies its %s reaches a node in a snapshot",
  (amplifies) => {
    const play = ({ kit, run }) => {
      kit.until(() =>
        run.cluster.nodes.every(({ running }) => running.projection.level === LEVEL_MAX),
      );
      const leader = kit.leader();
      const [follower, lagging] = kit.others(leader);
      kit.kill(lagging);
      for (let id = 1; id <= 10 && !run.clients.ends.has(AMPLIFIED_OUTCOMES[amplifies]); id++) {
        startAmplifiedWrite(run, follower, { amplifies }, id);
        kit.run(2000);
      }
      expect(run.clients.ends.get(AMPLIFIED_OUTCOMES[amplifies])).toBe(1);
      // The log is cut at the previous snapshot.
      for (let count = 0; count < 2; count++) {
        kit.set("filler", `${count}`).wait();
        kit.takeSnapshot(leader).wait();
      }
      kit.boot(lagging);
      kit.until(
        () => lagging.running?.projection.stateHash === leader.running.projection.stateHash,
      );
      expect(inspect(lagging).context.snapshot).not.toBeNull();
    };
    playScript({ setup: { ...setup, streams: true }, seedsMax: 1, play }, "1", {});
  },
);

/** Returns the result of a program on a cluster with the lowest limits. */
function withLowestLimits(main) {
  const results = [];
  const play = ({ kit, run: { programs } }) => {
    const leader = kit.leader();
    programs.start("program", async (host) => {
      results.push(await main(programs.client(host, leader), host));
    });
    kit.until(() => results.length > 0);
  };
  playScript({ setup: { requestLimits: LOWEST_LIMITS }, seedsMax: 1, play }, "1", {});
  return results[0];
}

test("getMany reads more keys than a transaction may have", () => {
  const keys = Array.from({ length: LOWEST_LIMITS.txnOperationsMax + 1 }, (_, at) => `k${at}`);
  const items = withLowestLimits(async (client) => {
    for (const key of keys) await client.set(key, key);
    return client.getMany(keys);
  });
  expect(items.map(({ value }) => value)).toEqual(keys);
});

test("a job becomes dead even if its error is larger than a request", () => {
  const dead = withLowestLimits(async (client, host) => {
    const queue = client.queue("jobs");
    await queue.add(0, { id: "failing" });
    await queue.work(() => Promise.reject(new Error("€".repeat(2000))), { maxAttempts: 1 });
    await host.sleep(500);
    return client.get("jobs/dead/failing");
  });
  expect(dead?.value.error).toEndWith(`${"€".repeat(200)}…`);
});
