/** On SIGTERM, a node transfers leadership, finishes requests in flight and exits with code 0. */
import { expect, test } from "bun:test";
import { timeoutsOf, withCluster } from "../harness/cluster";
import type { FailedOperation } from "../harness/history";
import { expectLinearizable } from "../harness/linearizability";
import { underLoad } from "../harness/load";
import { isTimed } from "../harness/timing";

const ROUNDS = 3;
const STOP_MS_MAX = 5_000;
/** Long enough that a slow machine causes no election timeout. */
const flags = ["--election-timeout", "3s"];
/** A request that fails within this time did not simply time out. */
const TIMEOUT_MARGIN_MS = 500;
const WRITES_BETWEEN = 200;

/** In HTTP, a request can race with the closing of an idle connection or the listener. */
const CROSSING_MS_MAX = 100;

/** Whether an error is due to the shutdown. It is harmless, because the client fails over. */
function isShutdownError({ kind, code, tookMs }: FailedOperation): boolean {
  if (kind === "failed") return code === "shutting_down" || code === "no_answer";
  return code === "no_answer" && tookMs < CROSSING_MS_MAX;
}

/** Whether a request failed quickly for a reason other than the shutdown. */
const isUnexpected = (failure: FailedOperation, leaving: number) =>
  failure.tookMs <= TIMEOUT_MARGIN_MS && (failure.node !== leaving || !isShutdownError(failure));

test("SIGTERM of the leader under load hands leadership over", () =>
  withCluster({ flags }, async (cluster) => {
    for (let round = 0; round < ROUNDS; round++) {
      const leader = await cluster.leader();
      const timeouts = timeoutsOf(cluster.nodes);
      const history = await underLoad(cluster, async (load) => {
        await load.moreWrites(WRITES_BETWEEN);
        const startMs = performance.now();
        const exit = leader.stop();
        await cluster.writable(cluster.others(leader));
        expect(await exit).toBe(0);
        if (isTimed) expect(performance.now() - startMs).toBeLessThan(STOP_MS_MAX);
        await load.moreWrites(WRITES_BETWEEN);
      });
      expect(timeoutsOf(cluster.nodes)).toBe(timeouts);
      const unexpected = history.failures.filter((failure) => isUnexpected(failure, leader.id));
      // Only its duration tells a missing response from one that crossed the closing.
      expect(unexpected.filter(({ code }) => isTimed || code !== "no_answer")).toEqual([]);
      expectLinearizable(history);
      leader.start();
      await cluster.catchesUp(leader);
    }
  }));

test("SIGTERM on all nodes under load exits 0 within 5 s and loses nothing", () =>
  withCluster({}, async (cluster) => {
    const history = await underLoad(cluster, async (load) => {
      await load.moreWrites(WRITES_BETWEEN);
      const startMs = performance.now();
      const codes = await Promise.all(cluster.nodes.map((node) => node.stop()));
      expect(codes).toEqual([0, 0, 0]);
      if (isTimed) expect(performance.now() - startMs).toBeLessThan(STOP_MS_MAX);
      cluster.start();
      await cluster.writable();
    });
    expectLinearizable(history);
  }));

test("a second signal during the stop changes nothing", () =>
  withCluster({}, async (cluster) => {
    const node = await cluster.leader();
    node.signal("SIGINT");
    node.signal("SIGTERM");
    expect(await node.stop()).toBe(0);
  }));
