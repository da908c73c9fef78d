/**
 * The data directories and the backup of release 4782e54 must open with all their contents.
 *
 * `4782e54.tar.zst` holds the directories `d/1` to `d/3` of one cluster, `backup.balsa`, and in
 * `expected.json` what that cluster returned. Keys, history, leases, locks, accounts and
 * idempotency keys each occur both in the snapshot and in the log after it.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Cluster, type ClusterOptions } from "../cluster/harness/cluster";
import { eventually } from "../cluster/harness/deadline";
import { freePort } from "../cluster/harness/ports";
import { EVENT_MS_MAX } from "../support/timeouts";

interface Request {
  readonly path: string;
  readonly method?: string;
  readonly port?: "etcd";
  /** The account that sends it; `admin` by default. */
  readonly as?: string;
  readonly headers?: Record<string, string>;
  readonly body?: unknown;
}

interface Exchange extends Request {
  readonly status: number;
  readonly answer: object;
}

interface Expected {
  readonly revision: number;
  readonly compacted_revision: number;
  /** The `Authorization` header of each account. */
  readonly logins: Record<string, string>;
  readonly items: readonly object[];
  readonly raw: readonly { key: string; base64: string }[];
  readonly leases: readonly { lease: string; ttl_ms: number; keys: string[] }[];
  readonly locks: readonly { name: string; key: string; token: number; lease: string }[];
  /** Writes with an idempotency key, and the results that a retry must get. */
  readonly answers: readonly Exchange[];
  readonly reads: readonly (Exchange & { inBackup: boolean })[];
  /** What a watch from `compacted_revision` emits. */
  readonly changes: readonly object[];
}

type Send = (request: Request) => Promise<Response>;

const folder = mkdtempSync(join(tmpdir(), "balsa-released-"));
let expected: Expected;

beforeAll(async () => {
  const bytes = readFileSync(join(import.meta.dir, "4782e54.tar.zst"));
  await new Bun.Archive(Bun.zstdDecompressSync(bytes)).extract(folder);
  expected = JSON.parse(readFileSync(join(folder, "expected.json"), "utf8"));
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const senderTo =
  (apiPort: number, etcdPort: number): Send =>
  ({ as = "admin", body, headers, method = "GET", path, port }) => {
    const login = expected.logins[as];
    return fetch(`http://127.0.0.1:${port === "etcd" ? etcdPort : apiPort}${path}`, {
      method,
      headers: {
        ...(login && { authorization: login }),
        ...(body !== undefined && { "content-type": "application/json" }),
        ...headers,
      },
      body: body === undefined ? null : JSON.stringify(body),
    });
  };

/** Starts a cluster on free ports, and runs `check` with a sender for each node. */
async function withNodes(
  options: ClusterOptions,
  check: (senders: readonly Send[]) => Promise<void>,
): Promise<void> {
  const etcdPorts = [freePort(), freePort(), freePort()];
  const flagsOf = (id: number) => ["--etcd", `127.0.0.1:${etcdPorts[id - 1]}`];
  const cluster = new Cluster({ ...options, flagsOf });
  const senders = cluster.nodes.map(({ apiPort }, at) => senderTo(apiPort, etcdPorts[at]));
  try {
    cluster.start();
    for (const send of senders) {
      await eventually("the node to be ready", EVENT_MS_MAX, async () =>
        (await send({ path: "/readyz" })).ok ? true : null,
      );
    }
    await check(senders);
  } catch (error) {
    cluster.showLogs();
    throw error;
  } finally {
    await cluster.dispose();
  }
}

/** `expected.json` has 0 for -0, as `JSON.stringify` writes it. `raw` checks the exact bytes. */
const parse = (text: string) => JSON.parse(text, (_, value) => (value === 0 ? 0 : value));

const bodyOf = async (send: Send, request: Request) => parse(await (await send(request)).text());

async function expectExchanges(send: Send, exchanges: readonly Exchange[]): Promise<void> {
  expect(exchanges).not.toBeEmpty();
  for (const exchange of exchanges) {
    const { answer, path, status } = exchange;
    const response = await send(exchange);
    const actual = { path, status: response.status, answer: parse(await response.text()) };
    expect(actual).toMatchObject({ path, status, answer });
  }
}

async function expectKeysLeasesAndLocks(send: Send): Promise<void> {
  expect((await bodyOf(send, { path: "/v1/kv" })).items).toEqual(expected.items);
  for (const { base64, key } of expected.raw) {
    const body = { key: Buffer.from(key).toBase64() };
    const { kvs } = await bodyOf(send, {
      port: "etcd",
      method: "POST",
      path: "/v3/kv/range",
      body,
    });
    expect(kvs[0].value ?? "").toBe(base64);
  }
  for (const { keys, lease, ttl_ms } of expected.leases) {
    const actual = await bodyOf(send, { path: `/v1/leases/${lease}` });
    expect(actual).toMatchObject({ lease, ttl_ms, keys: keys.map((key) => ({ key })) });
  }
  for (const { name, ...holder } of expected.locks) {
    expect(await bodyOf(send, { path: `/v1/locks/${name}` })).toMatchObject({ holder });
  }
}

/** The changes that a watch of all keys emits, from the oldest revision to the last. */
async function watchedChanges(send: Send): Promise<object[]> {
  const path = `/v1/watch?prefix=&previous=true&from=${expected.compacted_revision}`;
  const response = await send({ path });
  expect(response.status).toBe(200);
  const changes = [];
  let rest = "";
  for await (const text of response.body.pipeThrough(new TextDecoderStream())) {
    const events = (rest + text).split("\n\n");
    rest = events.pop();
    for (const event of events) {
      const data = event.match(/^event: change\ndata: ([^\n]*)/m)?.[1];
      if (data) changes.push(parse(data));
    }
    if (changes.at(-1)?.revision >= expected.revision) break;
  }
  return changes;
}

const NEXT_WRITE = { method: "POST", path: "/set", body: { key: "next", value: 1 } };

test("each node serves all keys, history, leases, locks, accounts and cached results", () =>
  withNodes({ dataDirectory: (id) => join(folder, "d", `${id}`) }, async (senders) => {
    for (const send of senders) {
      await expectKeysLeasesAndLocks(send);
      await expectExchanges(send, expected.reads);
      await expectExchanges(send, expected.answers);
      expect(await watchedChanges(send)).toEqual([...expected.changes]);
    }
    expect(await bodyOf(senders[0], NEXT_WRITE)).toMatchObject({ revision: expected.revision + 1 });
  }));

test("the backup restores all keys, leases, locks and accounts", () =>
  withNodes({ size: 1, flags: ["--restore", join(folder, "backup.balsa")] }, async ([send]) => {
    await expectKeysLeasesAndLocks(send);
    const reads = expected.reads.filter(({ inBackup }) => inBackup);
    await expectExchanges(send, reads);
    expect((await bodyOf(send, NEXT_WRITE)).revision).toBeGreaterThan(expected.revision);
  }));
