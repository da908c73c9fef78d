/**
 * On three nodes with 256 MiB each, one account exhausts one budget at a time. Every call of
 * another account must succeed at its first attempt, and the kernel must kill no node.
 */
import { expect, test } from "bun:test";
import { type ClientHttp2Session, connect as connectHttp2 } from "node:http2";
import { connect, type Socket } from "node:net";
import { encode } from "../../../src/api/etcd/protocol/binary";
import { framed } from "../../api/grpc/frame-client";
import { enableAccounts, requestAs } from "../harness/accounts";
import { STEADY_LEADER, withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { canLimitMemory, MemoryGroup } from "../harness/memory-groups";
import type { NodeProcess } from "../harness/node-process";
import { freePort } from "../harness/ports";

const MiB = 1024 * 1024;
const STEP_MS_MAX = 60_000;
const noise = (bytes: number) =>
  crypto.getRandomValues(Buffer.alloc(bytes * 0.75)).toString("base64");
const LARGE = noise(1_000_000);
const SPACES = Buffer.alloc(7 * MiB, " ");
const times = <Item>(count: number, make: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => make(at));

/** The connections of the misbehaving account. None of them reads its responses. */
class Hog {
  readonly #open: (Socket | ClientHttp2Session)[] = [];

  constructor(
    readonly node: NodeProcess,
    readonly etcdPort: number,
    readonly token: string,
  ) {}

  send(
    line: string,
    body: string | Buffer = "",
    framing = `Content-Length: ${body.length}`,
    port = this.node.apiPort,
  ): void {
    const socket = connect(port, "127.0.0.1").on("error", () => {});
    const fields = `Host: 127.0.0.1\r\nAuthorization: Bearer ${this.token}\r\n${framing}`;
    socket.pause().write(`${line} HTTP/1.1\r\n${fields}\r\nAccept: text/event-stream\r\n\r\n`);
    socket.write(body);
    this.#open.push(socket);
  }

  /** Starts gRPC calls on a new connection. */
  call(count: number, method: string, message: Uint8Array, { isComplete = true } = {}): void {
    const session = connectHttp2(`http://127.0.0.1:${this.etcdPort}`).on("error", () => {});
    const fields = { ":method": "POST", ":path": `/etcdserverpb.${method}`, token: this.token };
    const bytes = framed(message);
    times(count, () => {
      const stream = session.request({ ...fields, "content-type": "application/grpc" });
      stream.on("error", () => {}).pause();
      if (isComplete) stream.end(bytes);
      else stream.write(bytes.subarray(0, -1));
    });
    this.#open.push(session);
  }

  async write(key: string, value: string): Promise<void> {
    const init = { method: "PUT", body: value };
    const response = await requestAs(
      this.node,
      this.token,
      `/v1/kv/${encodeURIComponent(key)}?timeout=30s`,
      init,
    );
    expect(response.status).toBe(200);
  }

  disconnect(): void {
    for (const connection of this.#open.splice(0)) connection.destroy();
  }
}

const lines = (operation: object) => `${JSON.stringify(operation)}\n`.repeat(128);
const subscriptions = (count: number) =>
  JSON.stringify({ subscriptions: times(count, (at) => ({ keys: [`hog/${at}`] })) });
const key = Buffer.from("hog/large");

async function overwrite(hog: Hog, count: number): Promise<void> {
  for (let at = 0; at < count; at++) await hog.write(`hog/data/${at % 20}`, LARGE);
}

/** A title, the budget that the account must hold, and what it does. */
const MISBEHAVIORS: readonly [string, string | null, (hog: Hog) => unknown][] = [
  [
    "unread batches",
    "large_responses",
    (hog) => times(8, () => hog.send("POST /v1/batch", lines({ get: "hog/large" }))),
  ],
  [
    "unread batches of small values",
    "medium_responses",
    (hog) => times(40, () => hog.send("POST /v1/batch", lines({ get: "hog/small" }))),
  ],
  [
    "unread results of writes",
    null,
    (hog) => {
      const then = [{ set: "hog/written", value: 1 }, { get: "hog/large" }];
      times(4, () => hog.send("POST /v1/batch", lines({ txn: { then } })));
    },
  ],
  [
    "unread gRPC ranges",
    "large_responses",
    (hog) => times(20, () => hog.call(16, "KV/Range", encode("RangeRequest", { key }))),
  ],
  [
    "stalled uploads",
    "large_requests",
    (hog) => {
      for (const line of ["PUT /v1/kv/hog%2Fa", "POST /v1/leases", "POST /v1/txn"]) {
        times(20, () => hog.send(line, SPACES, `Content-Length: ${SPACES.length + 1}`));
      }
    },
  ],
  [
    "stalled chunked uploads",
    "large_requests",
    (hog) => {
      const body = Buffer.concat([Buffer.from(`${SPACES.length.toString(16)}\r\n`), SPACES]);
      times(50, () => hog.send("POST /set", body, "Transfer-Encoding: chunked"));
    },
  ],
  [
    "stalled uploads to the etcd port",
    "large_requests",
    (hog) => {
      const put = encode("PutRequest", { key, value: SPACES.subarray(0, 1.4 * MiB) });
      hog.call(150, "KV/Put", put, { isComplete: false });
      const body = SPACES.subarray(0, 2 * MiB);
      times(50, () =>
        hog.send("POST /v3/kv/put", body, `Content-Length: ${body.length + 1}`, hog.etcdPort),
      );
    },
  ],
  [
    "a flood of writes",
    null,
    (hog) => times(400, () => hog.send("POST /v1/batch", lines({ set: "hog/written", value: 1 }))),
  ],
  [
    "a flood of reads",
    null,
    (hog) => times(700, () => hog.send("POST /v1/batch", lines({ get: "hog/written" }))),
  ],
  [
    "leaked watch streams",
    "watch_streams",
    (hog) => times(1_100, () => hog.send("GET /v1/watch?key=hog/a")),
  ],
  [
    "leaked subscriptions",
    "watch_memory",
    (hog) => times(7, () => hog.send("POST /v1/streams", subscriptions(16_384))),
  ],
  [
    "unread events",
    "watch_buffers",
    async (hog) => {
      times(150, () => hog.send("GET /v1/watch?prefix=hog/data/"));
      await overwrite(hog, 12);
    },
  ],
  [
    "unread events of etcd watches",
    "watch_buffers",
    async (hog) => {
      const range = { key: Buffer.from("hog/data/"), range_end: Buffer.from("hog/data0") };
      times(10, () =>
        hog.call(15, "Watch/Watch", encode("WatchRequest", { create_request: range })),
      );
      await overwrite(hog, 12);
    },
  ],
  [
    "leaked inspection streams",
    "inspection_streams",
    (hog) => times(70, () => hog.send("GET /v1/inspect/live")),
  ],
  [
    "unread etcd snapshots",
    "etcd_snapshots",
    (hog) => hog.call(6, "Maintenance/Snapshot", new Uint8Array()),
  ],
  [
    "unread backups",
    null,
    async (hog) => {
      for (let round = 0; round < 8; round++) {
        times(4, () => hog.send("GET /v1/backup"));
        await overwrite(hog, 20);
      }
    },
  ],
];

/** Makes one call of each kind. Returns those that have failed. */
async function callAll(node: NodeProcess, token: string): Promise<string[]> {
  const stream = { headers: { Accept: "text/event-stream" } };
  const calls: readonly [string, RequestInit?][] = [
    ["/v1/kv/other%2Fsmall?", { method: "PUT", body: "1" }],
    ["/v1/kv/other%2Flarge?", { method: "PUT", body: LARGE }],
    ["/v1/kv/other%2Fsmall?"],
    ["/v1/kv/other%2Flarge?"],
    ["/v1/watch?prefix=other/&"],
    ["/v1/backup?"],
    ["/v1/inspect/live", stream],
  ];
  const failed: string[] = [];
  for (const [path, init] of calls) {
    const url = /[?&]$/.test(path) ? `${path}timeout=20s` : path;
    const response = await requestAs(node, token, url, init);
    const isStream = response.headers.get("content-type") === "text/event-stream; charset=utf-8";
    if (!response.ok) failed.push(`${path} ${await response.text()}`);
    else if (isStream) await response.body?.cancel();
    else await response.bytes();
  }
  return failed;
}

const TIMEOUT_MS = MISBEHAVIORS.length * STEP_MS_MAX;

test.skipIf(!canLimitMemory)(
  "no account keeps another from any budget, or kills a node",
  async () => {
    const groups = times(3, () => new MemoryGroup(256 * MiB));
    const etcdPorts = times(3, freePort);
    const options = {
      flags: STEADY_LEADER,
      flagsOf: (id: number) => ["--etcd", `127.0.0.1:${etcdPorts[id - 1]}`],
      wrapper: (id: number) => groups[id - 1].wrapper,
    };
    let peakBytes = 0;
    const sampler = setInterval(() => {
      peakBytes = Math.max(peakBytes, ...groups.map((group) => group.anonymousBytes));
    }, 20);
    try {
      await withCluster(options, async (cluster) => {
        const admin = await enableAccounts(await cluster.leader());
        const add = (name: string) =>
          admin.add({ name, read: [""], write: [`${name}/`], cluster: "operate" });
        const [hogToken, otherToken] = [await add("hog"), await add("other")];
        const hogs = cluster.nodes.map((node, at) => new Hog(node, etcdPorts[at], hogToken));
        await hogs[0].write("hog/large", LARGE);
        await hogs[0].write("hog/small", noise(60_000));
        await overwrite(hogs[0], 20);
        for (const [at, [title, budget, misbehave]] of MISBEHAVIORS.entries()) {
          const hog = hogs[at % hogs.length];
          const read = async (path: string) =>
            (await requestAs(hog.node, admin.token, path)).json();
          peakBytes = 0;
          try {
            await misbehave(hog);
            if (budget !== null) {
              await eventually(
                `why to name the holder after ${title}`,
                STEP_MS_MAX / 3,
                async () => {
                  const { facts } = await read("/v1/why");
                  expect(facts.find(({ about }) => about === `budget/${budget}`)?.says).toContain(
                    "account hog",
                  );
                },
              );
            }
            expect({ title, failed: await callAll(hog.node, otherToken) }).toEqual({
              title,
              failed: [],
            });
          } finally {
            hog.disconnect();
            console.log(`${title}: at most ${Math.round(peakBytes / MiB)} MiB in use`);
          }
          expect(groups.map(({ kills }) => kills)).toEqual([0, 0, 0]);
          await eventually(`the budgets to be free after ${title}`, STEP_MS_MAX / 3, async () => {
            const { budgets } = await read("/v1/usage/budgets");
            expect(budgets.filter(({ used }) => used > 0)).toEqual([]);
          });
        }
      });
    } finally {
      clearInterval(sampler);
      if (groups.some(({ kills }) => kills > 0)) console.error("the kernel killed a node");
      for (const group of groups) group.remove();
    }
  },
  TIMEOUT_MS,
);
