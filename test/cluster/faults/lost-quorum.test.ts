/**
 * With two of three nodes down, the last reports accurate errors and status (guarantees 3 and 7).
 */
import { expect, test } from "bun:test";
import { EVENT_MS_MAX, realMs } from "../../support/timeouts";
import { type Cluster, withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import type { NodeProcess } from "../harness/node-process";
import { isTimed } from "../harness/timing";

const TIMEOUT_MS = 1_000;
/** How long after the requested timeout a response may arrive. */
const MARGIN_MS = 1_000;
const STATUS_MS_MAX = 1_500;

async function timed<T>(task: Promise<T>): Promise<{ answer: T; tookMs: number }> {
  const startMs = performance.now();
  const answer = await task;
  return { answer, tookMs: performance.now() - startMs };
}

/** Expects a write that cannot commit to fail in time and to report its outcome. */
async function expectRefusedWrite(cluster: Cluster, last: NodeProcess, key: string) {
  const { answer, tookMs } = await timed(
    cluster.withClient(last, (client) => client.set(key, "lonely", { timeoutMs: TIMEOUT_MS })),
  );
  if (answer.ok) throw new Error("a write was acknowledged without a quorum");
  if (isTimed) expect(tookMs).toBeLessThan(TIMEOUT_MS + realMs(MARGIN_MS));
  expect(answer.status === 503 || answer.status === 504).toBe(true);
  expect(["not_applied", "unknown"]).toContain(answer.outcome ?? "null");
  return answer.outcome;
}

/** Checks the reads and the status of a node without a quorum. */
async function expectIsolatedNode(cluster: Cluster, last: NodeProcess) {
  const options = { timeoutMs: TIMEOUT_MS };
  const fresh = await timed(cluster.withClient(last, (client) => client.get("before", options)));
  expect(fresh.answer.ok).toBe(false);
  if (isTimed) expect(fresh.tookMs).toBeLessThan(TIMEOUT_MS + realMs(MARGIN_MS));
  const stale = await cluster.withClient(last, (client) => client.get("before", { stale: true }));
  if (!stale.ok) throw new Error(`a stale read was refused: ${stale.detail}`);
  expect(stale.body.value).toBe("kept");
  expect(stale.headers["x-balsa-staleness-ms"]).toMatch(/^(\d+|unknown)$/);
  const { answer: status, tookMs } = await timed(cluster.status(last));
  if (isTimed) expect(tookMs).toBeLessThan(realMs(STATUS_MS_MAX));
  expect(status.leader).toBeNull();
  expect(status.quorum).toEqual({ voters: 3, needed: 2, reachable: 1 });
  expect(status.nodes.filter(({ healthy }) => healthy).map(({ id }) => id)).toEqual([last.id]);
}

for (const survivor of ["leader", "follower"] as const) {
  test(`a lone ${survivor} reports correct outcomes in time and later recovers`, () =>
    withCluster({}, async (cluster) => {
      const leader = await cluster.leader();
      const last = survivor === "leader" ? leader : cluster.others(leader)[0];
      if (!last) throw new Error("a cluster of one");
      await cluster.write(last, "before", "kept");
      await cluster.caughtUp();
      const dead = cluster.others(last);
      await Promise.all(dead.map((node) => node.kill()));

      const first = await expectRefusedWrite(cluster, last, "first");
      const noticeMs = isTimed ? realMs(TIMEOUT_MS) : EVENT_MS_MAX;
      await eventually("the leader to notice that nobody answers", noticeMs, async () =>
        (await cluster.status(last)).leader === null ? true : null,
      );
      expect(await expectRefusedWrite(cluster, last, "second")).toBe("not_applied");
      await expectIsolatedNode(cluster, last);

      dead[0]?.start();
      await cluster.writable([last]);
      const value = async (key: string) => {
        const reply = await cluster.withClient(last, (client) => client.get(key));
        return reply.ok ? reply.body.value : reply.code;
      };
      expect(await value("before")).toBe("kept");
      expect(await value("second")).toBeUndefined();
      if (first === "not_applied") expect(await value("first")).toBeUndefined();
    }));
}
