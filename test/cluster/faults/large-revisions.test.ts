/** A node with 512 MiB delivers large revisions to paused watchers, and survives stalled ones. */
import { describe, expect, test } from "bun:test";
import { request } from "node:http";
import { connect } from "node:http2";
import type { Readable } from "node:stream";
import { encode } from "../../../src/api/etcd/protocol/binary";
import { framed } from "../../api/grpc/frame-client";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { canLimitMemory, MemoryGroup } from "../harness/memory-groups";
import { freePort } from "../harness/ports";

const MiB = 2 ** 20;
const STEP_MS_MAX = 90_000;
/** Longer than a transfer may stall. */
const PAUSE_MS = 2_500;
const VALUE_BYTES = 100_000;
const times = (count, make) => Array.from({ length: count }, (_, at) => make(at));

/** Counts what it receives. It pauses within the first large response, until `resume`. */
class Watcher {
  bytes = 0;
  /** How much of what it receives can be values. Base64 reduces that. */
  valueShare = 1;
  isClosed = false;
  #pauseBytes = 1_000;
  #stream: Readable | null = null;

  constructor(readonly close: () => void) {}

  read(stream: Readable): this {
    this.#stream = stream.on("error", () => {});
    stream.on("close", () => Object.assign(this, { isClosed: true }));
    stream.on("data", ({ length }) => {
      this.bytes += length;
      if (this.isPaused) stream.pause();
    });
    return this;
  }

  get isPaused(): boolean {
    return this.bytes > this.#pauseBytes;
  }

  resume(): void {
    this.#pauseBytes = Number.POSITIVE_INFINITY;
    this.#stream?.resume();
  }
}

function overHttp(port: number, path: string, body?: object): Watcher {
  const method = body ? "POST" : "GET";
  const headers = { "content-type": "application/json" };
  const sent = request({ host: "127.0.0.1", port, path, method, headers, agent: false });
  const watcher = new Watcher(() => sent.destroy());
  sent.on("error", () => {}).on("response", (response) => watcher.read(response));
  sent.end(body && JSON.stringify(body));
  return watcher;
}

const etcdRequest = ({ from, prefix, previous }, fragment, toBytes) => ({
  create_request: {
    key: toBytes(`${prefix}/`),
    range_end: toBytes(`${prefix}0`),
    start_revision: from + 1,
    prev_kv: previous,
    fragment,
  },
});

const overGrpc = (fragment) => (ports, watch) => {
  const session = connect(`http://127.0.0.1:${ports.etcd}`).on("error", () => {});
  const fields = { ":method": "POST", ":path": "/etcdserverpb.Watch/Watch" };
  const stream = session.request({ ...fields, "content-type": "application/grpc" });
  stream.write(framed(encode("WatchRequest", etcdRequest(watch, fragment, Buffer.from))));
  return new Watcher(() => session.destroy()).read(stream);
};
const overGateway = (fragment) => (ports, watch) => {
  const watcher = overHttp(ports.etcd, "/v3/watch", etcdRequest(watch, fragment, btoa));
  return Object.assign(watcher, { valueShare: 0.75 });
};

const FRONT_ENDS = {
  gRPC: overGrpc(false),
  "gRPC with fragments": overGrpc(true),
  "the gateway": overGateway(false),
  "the gateway with fragments": overGateway(true),
  "a REST watch": ({ api }, { from, prefix, previous }) =>
    overHttp(api, `/v1/watch?prefix=${prefix}/&from=${from}&previous=${previous}`),
  "a shared stream": ({ api }, { from, prefix, previous }) =>
    overHttp(api, "/v1/streams", { subscriptions: [{ prefixes: [`${prefix}/`], from, previous }] }),
};

class Scene {
  readonly watchers: Watcher[] = [];

  constructor(
    readonly ports: { api: number; etcd: number },
    readonly open: (ports, watch) => Watcher,
  ) {}

  /** Returns the revision of the write. */
  async write(path: string, body: object): Promise<number> {
    const init = { method: "POST", body: JSON.stringify(body) };
    const response = await fetch(`http://127.0.0.1:${this.ports.etcd}/v3/${path}`, init);
    const json = await response.json();
    if (!response.ok) throw new Error(json.message);
    return json.header.revision - 1;
  }

  /** Writes `count` keys in transactions of `step` keys, and returns the last revision. */
  async fill(prefix, count, { step = 10, valueBytes = VALUE_BYTES } = {}) {
    const value = btoa("v".repeat(valueBytes));
    let revision = 0;
    for (let start = 0; start < count; start += step) {
      const put = (at) => ({ request_put: { key: btoa(`${prefix}/${start + at}`), value } });
      revision = await this.write("kv/txn", { success: times(step, put) });
    }
    return revision;
  }

  delete(prefix: string): Promise<number> {
    return this.write("kv/deleterange", { key: btoa(`${prefix}/`), range_end: btoa(`${prefix}0`) });
  }

  /** Starts watchers at once, and waits until they have paused or were reset. */
  async watch(count, prefix, from, previous = true): Promise<Watcher[]> {
    const added = times(count, () => this.open(this.ports, { prefix, from, previous }));
    this.watchers.push(...added);
    await untilAll(added, ({ isPaused }) => isPaused);
    expect(added.some(({ isPaused }) => isPaused)).toBe(true);
    return added;
  }
}

const untilAll = (watchers, isDone) =>
  eventually("the watchers to receive the revision", STEP_MS_MAX, async () =>
    watchers.every((watcher) => watcher.isClosed || isDone(watcher)) ? true : null,
  );

async function expectDelivery(watchers: Watcher[], bytes: number, pauseMs = PAUSE_MS) {
  if (pauseMs > 0) await Bun.sleep(pauseMs);
  for (const watcher of watchers) watcher.resume();
  await untilAll(watchers, (watcher) => watcher.valueShare * watcher.bytes >= bytes);
  expect(watchers.filter(({ isClosed }) => isClosed).length).toBe(0);
}

/** A title, the front ends that it tests in different ways, and the scenario. */
const SCENARIOS = [
  [
    "16 watchers pause in a delete of 40 MB",
    ["gRPC", "gRPC with fragments", "the gateway", "a REST watch", "a shared stream"],
    async (scene: Scene) => {
      await scene.fill("a", 400);
      await expectDelivery(await scene.watch(16, "a", await scene.delete("a")), 400 * VALUE_BYTES);
    },
  ],
  [
    "16 watchers pause in a delete of 100,000 keys, without previous values",
    ["gRPC", "the gateway"],
    async (scene: Scene) => {
      await scene.fill("a", 100_000, { step: 125, valueBytes: 1 });
      await expectDelivery(await scene.watch(16, "a", await scene.delete("a"), false), 1_500_000);
    },
  ],
  [
    "150 watchers stall in a delete of 4 MB",
    ["gRPC with fragments", "the gateway with fragments", "a shared stream"],
    async (scene: Scene) => {
      await scene.fill("a", 40);
      await scene.watch(150, "a", await scene.delete("a"));
      await Bun.sleep(PAUSE_MS);
    },
  ],
  [
    "500 watchers stall in a value of 1 MB",
    ["gRPC", "the gateway", "a REST watch"],
    async (scene: Scene) => {
      await scene.watch(500, "a", await scene.fill("a", 1, { step: 1, valueBytes: 1_000_000 }));
      await Bun.sleep(PAUSE_MS);
    },
  ],
  [
    "600 watchers read a value of 1 MB",
    ["gRPC", "the gateway"],
    async (scene: Scene) => {
      const from = await scene.fill("a", 1, { step: 1, valueBytes: 1_000_000 });
      const watchers = times(600, () =>
        scene.open(scene.ports, { prefix: "a", from, previous: false }),
      );
      scene.watchers.push(...watchers);
      await expectDelivery(watchers, 1_000_000, 0);
    },
  ],
  [
    "7 watchers stall in separate deletes of 40 MB, beside one that reads",
    ["gRPC", "a REST watch"],
    async (scene: Scene) => {
      for (const prefix of "abcdefgh") {
        await scene.fill(prefix, 400);
        const watchers = await scene.watch(1, prefix, await scene.delete(prefix));
        if (prefix === "h") await expectDelivery(watchers, 400 * VALUE_BYTES, 0);
      }
    },
  ],
] as const;

describe.skipIf(!canLimitMemory).each(SCENARIOS)("%s", (title, frontEnds, play) => {
  test.each(frontEnds)(
    "on %s",
    async (frontEnd) => {
      const group = new MemoryGroup(512 * MiB);
      const etcd = freePort();
      const flags = ["--etcd", `127.0.0.1:${etcd}`];
      let peakBytes = 0;
      const sampler = setInterval(() => {
        peakBytes = Math.max(peakBytes, group.bytesWithSockets);
      }, 20);
      try {
        await withCluster({ size: 1, flags, wrapper: () => group.wrapper }, async (cluster) => {
          const scene = new Scene({ api: cluster.node(1).apiPort, etcd }, FRONT_ENDS[frontEnd]);
          try {
            await play(scene);
            await scene.fill("after", 1, { step: 1, valueBytes: 1 });
            expect(group.kills).toBe(0);
          } finally {
            for (const watcher of scene.watchers) watcher.close();
          }
        });
      } finally {
        clearInterval(sampler);
        const peak = group.kills > 0 ? "killed" : `${Math.round(peakBytes / MiB)} MiB`;
        console.log(`${frontEnd}, ${title}: ${peak}`);
        group.remove();
      }
    },
    3 * STEP_MS_MAX,
  );
});
