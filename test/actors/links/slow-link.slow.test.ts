/** A follower that catches up over a link with little bandwidth and large buffers. */
import { expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { defaultLimits } from "../../../src/actors/limits";
import { simulate } from "../../../src/simulation";
import { simulatedSnapshotSettings } from "../../../src/simulation/cluster/cluster";
import { StreamPipe } from "../../../src/simulation/network/stream-connection";
import { inspect } from "../../support/inspect";

const VALUE_BYTES = 100_000;
const VALUES = 12;
const BYTES_PER_MS = 100;
const CHUNK_BYTES = 4096;

/** Limits the bandwidth towards `node` and counts the bytes sent to it, until it is disposed. */
function throttle(node) {
  const { delayMs, write } = StreamPipe.prototype;
  const link = {
    sentBytes: 0,
    [Symbol.dispose]: () => Object.assign(StreamPipe.prototype, { delayMs, write }),
  };
  StreamPipe.prototype.write = function (bytes) {
    const taken = write.call(this, bytes);
    if (this.to.id === node.id) link.sentBytes += taken;
    return taken;
  };
  // Consecutive chunks are a tenth of this delay apart.
  StreamPipe.prototype.delayMs = function () {
    const isThrottled = this.to.id === node.id && link.sentBytes > CHUNK_BYTES;
    return isThrottled ? (10 * CHUNK_BYTES) / BYTES_PER_MS : delayMs.call(this);
  };
  return link;
}

/** Text that compresses to about three quarters. */
const textOf = (n: number) =>
  createHash("shake256", { outputLength: (VALUE_BYTES * 3) / 4 })
    .update(`${n}`)
    .digest("base64");

for (const [source, snapshotEntries] of [
  ["the log", 10_000],
  ["a snapshot", 4],
]) {
  test(`a slow link carries ${source} about once, and a ready follower serves reads`, () => {
    const window = { ...defaultLimits.window, snapshotChunkBytes: 100_000 };
    const sim = simulate({
      seed: "slow link",
      nodes: 3,
      streams: true,
      compaction: { ...simulatedSnapshotSettings, snapshotEntries, snapshotIntervalMs: 600_000 },
      limits: { ...defaultLimits, window },
      timing: { electionTimeoutMs: 2000, heartbeatIntervalMs: 100 },
    });
    sim.run(8000);
    const leader = sim.leader();
    const [follower] = sim.others(leader);
    sim.kill(follower);
    for (let n = 0; n < VALUES; n++) sim.set(`key-${n}`, textOf(n)).wait();
    // The log is cut only once the leader stops expecting the follower.
    sim.run(5000);
    for (let n = 0; n < 40; n++) {
      sim.set("small", `${n}`).wait();
      sim.run(500);
    }
    const { baseIndex } = inspect(leader).context.log;
    expect(baseIndex > VALUES / 2).toBe(source === "a snapshot");

    const { network } = sim.cluster;
    network.faults = { ...network.faults, chunkBytesMax: CHUNK_BYTES, sendBufferBytesMax: 2 ** 22 };
    using link = throttle(follower);
    sim.boot(follower);
    sim.until(() => follower.running.actor.handle.status.notReadyReason() === null, 30_000);
    expect(sim.get("key-0", { on: follower, timeoutMs: 2000 }).wait()).not.toBeNull();
    expect(link.sentBytes).toBeLessThan(1.25 * VALUES * VALUE_BYTES);
  });
}
