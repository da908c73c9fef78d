/** Clusters whose nodes are far apart: no internal timeout may be shorter than a round trip. */
import { expect, test } from "bun:test";
import { defaultLimits } from "../../../src/actors/limits";
import { defaultLinkLimits, linkLimitsFor } from "../../../src/actors/links/link-environment";
import { simulate } from "../../../src/simulation";
import { executed } from "../../support/awaited";
import { inspect } from "../../support/inspect";

function cluster(electionTimeoutMs: number, options = {}) {
  const timing = { electionTimeoutMs, heartbeatIntervalMs: 100 };
  const sim = simulate({ seed: "far", nodes: 3, timing, ...options });
  sim.run(4 * electionTimeoutMs);
  const leader = sim.leader();
  sim.until(() => sim.nodes.every((node) => node.running.projection.level > 0));
  /** Sets the round trip between all nodes, or only to and from `only`. */
  const separate = (roundTripMs: number, only = null) => {
    sim.cluster.network.clogMs = (from, to) =>
      only === null || from === only.id || to === only.id ? roundTripMs / 2 : 0;
  };
  return { sim, leader, follower: sim.others(leader)[0], separate };
}

for (const [roundTripMs, electionTimeoutMs] of [
  [280, 500],
  [280, 3000],
  [1600, 5000],
]) {
  test(`reads and status at ${roundTripMs} ms, election timeout ${electionTimeoutMs}`, async () => {
    const { sim, leader, follower, separate } = cluster(electionTimeoutMs);
    separate(roundTripMs);
    const options = { on: follower, timeoutMs: 2 * roundTripMs + 100 };
    sim.set("a", "1", options).wait();
    expect(sim.get("a", options).wait()).not.toBeNull();
    const status = executed(leader, { kind: "clusterStatus" });
    sim.run(roundTripMs + 100);
    expect((await status).nodes.map(({ role }) => role)).not.toContain(null);
    sim.run(20_000);
    expect(sim.nodes.map((node) => node.running.actor.handle.status.notReadyReason())).toEqual([
      null,
      null,
      null,
    ]);
  });
}

test("a single follower that is farther away than the election timeout serves reads", () => {
  const { sim, follower, separate } = cluster(500);
  for (let ms = 200; ms <= 1800; ms += 200) {
    separate(ms, follower);
    sim.run(1000);
  }
  sim.set("a", "1").wait();
  expect(sim.get("a", { on: follower, timeoutMs: 5000 }).wait()).not.toBeNull();
  expect(sim.get("a", { on: follower, timeoutMs: 2000 }).wait()).not.toBeNull();
});

test("the status does not wait for a frozen node, however long the election timeout", async () => {
  const { sim, leader, follower } = cluster(5000);
  sim.pause(follower);
  sim.run(50);
  let isDone = false;
  executed(leader, { kind: "clusterStatus" }).then(() => {
    isDone = true;
  });
  sim.run(1000);
  await Bun.sleep(0);
  expect(isDone).toBeTrue();
});

test("a snapshot reaches a distant follower at about one window per round trip", () => {
  const window = { ...defaultLimits.window, snapshotChunkBytes: 64 };
  const limits = { ...defaultLimits, window };
  const { sim, leader, follower, separate } = cluster(3000, { limits, snapshotEntries: 20 });
  sim.kill(follower);
  for (let n = 0; n < 200; n++) sim.set(`key-${n}`, Bun.SHA512.hash(`${n}`, "hex")).wait();
  sim.run(1000);
  const { byteLength } = inspect(leader).context.snapshot;
  const windows = Math.ceil(byteLength / (64 * window.snapshotChunksMax));
  expect(windows).toBeGreaterThan(5);
  separate(1000);
  let sentBytes = 0;
  sim.cluster.observe({
    onSent(_, { decoded: { message } }) {
      if (message?.type === "InstallSnapshot") sentBytes += message.bytes.length;
    },
  });
  sim.boot(follower);
  sim.until(() => sim.textAt(follower, "key-199") !== null, (windows + 10) * 1000);
  expect(sentBytes).toBeLessThan(1.25 * byteLength);
});

test("link timeouts grow with the election timeout", () => {
  expect(linkLimitsFor(500)).toEqual(defaultLinkLimits);
  expect(linkLimitsFor(5000)).toMatchObject({
    connection: { connectTimeoutMs: 10_000, handshakeTimeoutMs: 10_000, silenceTimeoutMs: 5000 },
    acceptance: { handshakeTimeoutMs: 10_000, silenceTimeoutMs: 7000 },
  });
});
