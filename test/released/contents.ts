/**
 * The data directories, the backup and the export of each release since 4782e54 must open with all
 * their contents. Each kind of content occurs both in the snapshot and in the log after it.
 * `data.slow.test.ts` has the first release, which recorded less.
 */
import { describe, expect, test } from "bun:test";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { type Client, createClient } from "../../src/client";
import { Cluster, type ClusterOptions } from "../cluster/harness/cluster";
import { balsa } from "../cluster/harness/command";
import { eventually } from "../cluster/harness/deadline";
import { NamedNodes } from "../cluster/harness/named-nodes";
import { freePort } from "../cluster/harness/ports";
import { EVENT_MS_MAX } from "../support/timeouts";
import { BACKUPS } from "./backups";
import { extract, RELEASES_WITH_EXPORTS, type Release, unpack } from "./releases";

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

interface Item {
  readonly key: string;
  readonly key_encoding?: string;
  readonly value: unknown;
  readonly encoding?: string;
  readonly lease?: string;
  readonly expires_in_ms?: number;
}

interface Expected {
  readonly revision: number;
  readonly compacted_revision: number;
  /** The `Authorization` header of each account. */
  readonly logins: Record<string, string>;
  readonly items: readonly Item[];
  readonly raw: readonly { key: string; base64: string }[];
  readonly leases: readonly { lease: string; ttl_ms: number; keys: string[] }[];
  readonly locks: readonly { name: string; key: string; token: number; lease: string }[];
  /** Writes with an idempotency key, and the results that a retry must get. */
  readonly answers: readonly Exchange[];
  readonly reads: readonly (Exchange & { inBackup: boolean })[];
  /** What a watch from `compacted_revision` emits. */
  readonly changes: readonly object[];
  /** Since 1af1e7d. */
  readonly ttls?: readonly { key: string; ttl_ms: number }[];
  /** Since 1af1e7d. `ready` has the values of the jobs that can run, in order. */
  readonly queues?: readonly { name: string; counts: object; ready: readonly object[] }[];
  /** Since 4238fe7. What `queue.get` returns, as JSON. `queue` starts with its namespace. */
  readonly jobs?: readonly { queue: string; id: string; job: object | null }[];
}

type Send = (request: Request) => Promise<Response>;

/** A running node, and what its release recorded. */
interface Opened {
  readonly endpoint: string;
  readonly send: Send;
  readonly client: Client;
  readonly expected: Expected;
}

/** More cluster time than passes while a release is recorded and tested. */
const ELAPSED_MS_MAX = 3_600_000;

const senderTo =
  (apiPort: number, etcdPort: number, { logins }: Expected): Send =>
  ({ as = "admin", body, headers, method = "GET", path, port }) => {
    const login = logins[as];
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

/** Starts a cluster on free ports, and runs `check` with its nodes. */
async function withNodes(
  expected: Expected,
  options: ClusterOptions,
  check: (nodes: readonly Opened[]) => Promise<void>,
): Promise<void> {
  const etcdPorts = [freePort(), freePort(), freePort()];
  const flagsOf = (id: number) => ["--etcd", `127.0.0.1:${etcdPorts[id - 1]}`];
  const cluster = new Cluster({ ...options, flagsOf });
  const token = expected.logins.admin?.replace("Bearer ", "");
  const nodes = cluster.nodes.map(({ apiPort }, at) => ({
    endpoint: `127.0.0.1:${apiPort}`,
    send: senderTo(apiPort, etcdPorts[at], expected),
    client: createClient({ endpoints: [`127.0.0.1:${apiPort}`], token, timeoutMs: EVENT_MS_MAX }),
    expected,
  }));
  try {
    cluster.start();
    // Another process may have taken a port, and must get no request.
    const isServing = () => cluster.nodes.every((node) => node.log().includes(" serving ")) || null;
    await eventually("the nodes to listen", EVENT_MS_MAX, isServing);
    for (const { send } of nodes) {
      await eventually("the node to be ready", EVENT_MS_MAX, async () =>
        (await send({ path: "/readyz" })).ok ? true : null,
      );
    }
    await check(nodes);
  } catch (error) {
    cluster.showLogs();
    throw error;
  } finally {
    await cluster.dispose();
  }
}

/** `expected.json` has 0 for -0, as `JSON.stringify` writes it. `raw` checks the exact bytes. */
const parse = (text: string) => JSON.parse(text, (_, value) => (value === 0 ? 0 : value));

/** Replaces the remaining time of each key, which `expectTtlsAndQueues` checks. */
const timeless = (value: unknown) =>
  JSON.parse(JSON.stringify(value), (name, part) => (name === "expires_in_ms" ? true : part));

const bodyOf = async (send: Send, request: Request) => parse(await (await send(request)).text());

async function expectExchanges(send: Send, exchanges: readonly Exchange[]): Promise<void> {
  expect(exchanges).not.toBeEmpty();
  for (const exchange of exchanges) {
    const { answer, path, status } = exchange;
    const response = await send(exchange);
    const actual = { path, status: response.status, answer: parse(await response.text()) };
    expect(timeless(actual)).toMatchObject(timeless({ path, status, answer }));
  }
}

async function expectKeysLeasesAndLocks({ expected, send }: Opened): Promise<void> {
  const { items } = await bodyOf(send, { path: "/v1/kv" });
  expect(timeless(items)).toEqual(timeless(expected.items));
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

/** A restore retires the leases of locks. */
const withRetiredLeases = (expected: Expected): Expected => ({
  ...expected,
  leases: expected.leases.map((one) =>
    expected.locks.some(({ lease }) => lease === one.lease) ? { ...one, ttl_ms: 0 } : one,
  ),
});

async function expectTtlsAndQueues({ client, expected }: Opened): Promise<void> {
  for (const { key, ttl_ms } of expected.ttls ?? []) {
    expect((await client.get(key)).expires_in_ms).toBeWithin(ttl_ms - ELAPSED_MS_MAX, ttl_ms + 1);
  }
  for (const { counts, name } of expected.queues ?? []) {
    expect<object>(await client.queue(name).counts()).toEqual(counts);
  }
  for (const { id, job, queue } of expected.jobs ?? []) {
    const [namespace, name] = queue.split("/");
    const actual = await client.namespace(`${namespace}/`).queue(name).get(id);
    // Not every release reported these fields, and an import changes them.
    const ignored = { revision: undefined, readyAtMs: undefined, startedAtMs: undefined };
    const comparable = (status: object | null) =>
      JSON.parse(JSON.stringify(status && { ...status, ...ignored }));
    expect(comparable(actual)).toEqual(comparable(job));
  }
}

/** Runs the ready jobs, and increments the counters. */
async function expectWorkContinues({ client, expected }: Opened): Promise<void> {
  for (const { name, ready } of expected.queues ?? []) {
    const values: unknown[] = [];
    await using _worker = await client.queue(name).work(({ value }) => values.push(value));
    await eventually("the jobs", EVENT_MS_MAX, () => values.length >= ready.length || null);
    expect(values).toEqual([...ready]);
  }
  for (const { key, value } of expected.items.filter(({ key }) => key.endsWith("/counter"))) {
    expect(await client.increment(key)).toBe(Number(value) + 1);
  }
}

/** The changes that a watch of all keys emits, from the oldest revision to the last. */
async function watchedChanges({ expected, send }: Opened): Promise<object[]> {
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

/** What each release reports for the directories in `named`. */
const NAMED_CLUSTER_IDS = [
  ["1af1e7d", "5193326b773e9e622ced44b15744b677"],
  ["4238fe7", "05cc708350c7110a0482bc7b5c1c9188"],
  ["1a09a4d", "90ac734e21d6f7dc6f63704a8a66b938"],
  ["cb4e5fd", "85dd4f3e7698cc95a6054bd43262e2fd"],
  ["b1bc7a9", "0cd9645c86deb619a8df29a5a26e31fb"],
  ["0270790", "7b4ebf49f558228129da9b85e41a7141"],
  ["00b3146", "99bf2ca9fae59744c1c70617e6146123"],
  ["9db5eb1", "bee39bab83b243caddb46f7c4268a93b"],
  ["4766290", "14244310374fb41f8e3d56a1dd75bfa1"],
  ["4f4e4f4", "ec4561016e367d7aec3ee67af2ee1c89"],
  ["7115b8d", "9fa815f36e00d5be9899035b7cfcf873"],
  ["b00c708", "ffab0fd3b2fbd302362eb3d8227e70b0"],
] as const;
const NAMED_MEMBERS = { ids: { a: 1, b: 4, c: 3 }, removed: [2] };
const NAMED_ITEMS = [
  { key: "after", value: "the lost disk", create_revision: 2, mod_revision: 2, version: 1 },
  { key: "before", value: "the lost disk", create_revision: 1, mod_revision: 1, version: 1 },
];
const NEXT_WRITE = { method: "POST", path: "/set", body: { key: "next", value: 1 } };

/** Checks the only node of a cluster that was restored or recovered. */
async function expectNewHistory([node]: readonly Opened[]): Promise<void> {
  const { expected } = node;
  await expectKeysLeasesAndLocks({ ...node, expected: withRetiredLeases(expected) });
  await expectTtlsAndQueues(node);
  const reads = expected.reads.filter(({ inBackup }) => inBackup);
  await expectExchanges(node.send, reads);
  expect((await bodyOf(node.send, NEXT_WRITE)).revision).toBeGreaterThan(expected.revision);
  await expectWorkContinues(node);
}

function testNumberedCluster(release: Release): void {
  test("each node serves everything, with its history and cached results", async () => {
    using data = await unpack<Expected>(release);
    const { expected, folder } = data;
    const dataDirectory = (id: number) => join(folder, "d", `${id}`);
    await withNodes(expected, { dataDirectory }, async (nodes) => {
      for (const node of nodes) {
        await expectKeysLeasesAndLocks(node);
        await expectTtlsAndQueues(node);
        await expectExchanges(node.send, expected.reads);
        await expectExchanges(node.send, expected.answers);
        expect(await watchedChanges(node)).toEqual([...expected.changes]);
      }
      const [node] = nodes;
      expect((await bodyOf(node.send, NEXT_WRITE)).revision).toBe(expected.revision + 1);
      await expectWorkContinues(node);
    });
  });

  test.each(BACKUPS)("%s restores everything but history and cached results", async (_, find) => {
    using data = await unpack<Expected>(release);
    const { expected, folder } = data;
    const flags = ["--restore", await find(folder)];
    await withNodes(expected, { size: 1, flags }, expectNewHistory);
  });
}

function testRecovery(release: Release): void {
  test("a recovery of one node keeps everything but history and cached results", async () => {
    using data = await unpack<Expected>(release);
    const { expected, folder } = data;
    const directory = join(folder, "d", "1");
    const { code, err } = await balsa([], ["recover", "--data", directory, "--yes"]);
    expect(code, err).toBe(0);
    await withNodes(expected, { size: 1, dataDirectory: () => directory }, expectNewHistory);
  });
}

/** The state of the job with the ID `active`, which was running. `afterImport` describes it. */
const RUNNING_JOB = /\/(active|ready)\/\w+\/active$/;

/** The last error of a retrying job, which an import does not restore. */
const NOTE = "/delayed/~note/";

/** An export omits keys with a lease. An import gives new revisions, and starts each TTL again. */
const importedParts = (items: readonly Item[]) =>
  items
    .filter(
      ({ key, lease }) => lease === undefined && !RUNNING_JOB.test(key) && !key.includes(NOTE),
    )
    .map(({ encoding, expires_in_ms, key, key_encoding, value }) =>
      timeless({ key, key_encoding, value, encoding, expires_in_ms }),
    );

type RecordedJob = NonNullable<Expected["jobs"]>[number];

/** An import makes a running job ready without counting its attempt, and drops last errors. */
function afterImport(recorded: RecordedJob): RecordedJob {
  const { attempts, dueAtMs, id, state, value } = Object(recorded.job);
  if (state === "active") return { ...recorded, job: { id, state: "ready", value, attempts: 0 } };
  if (state === "delayed") return { ...recorded, job: { id, state, value, attempts, dueAtMs } };
  return recorded;
}

function testExport(release: Release): void {
  test("an import of the export has every key without a lease, and runs the jobs", async () => {
    using data = await unpack<Expected>(release);
    using records = await extract(`journals-and-exports/${release}`);
    const jobs = data.expected.jobs?.map(afterImport);
    const expected = { ...data.expected, jobs, logins: {} };
    await withNodes(expected, { size: 1 }, async ([node]) => {
      const file = join(records.folder, "export.jsonl");
      const { code, err } = await balsa([], ["import", file, "--endpoints", node.endpoint]);
      expect(code, err).toBe(0);
      const { items } = await bodyOf(node.send, { path: "/v1/kv" });
      expect(importedParts(items)).toEqual(importedParts(expected.items));
      await expectTtlsAndQueues(node);
      await expectWorkContinues(node);
    });
  });
}

function testNamedCluster(release: Release, clusterId: string): void {
  test("the named cluster keeps its keys and its replaced member", async () => {
    using data = await unpack(release);
    await NamedNodes.run(async (nodes) => {
      cpSync(join(data.folder, "named"), nodes.folder, { recursive: true });
      nodes.start("abc");
      const { cluster_id, members, removed } = await nodes.settled("abc");
      const ids = Object.fromEntries(members.map(({ id, name }) => [name, id]));
      expect({ cluster_id, ids, removed }).toEqual({ cluster_id: clusterId, ...NAMED_MEMBERS });
      for (const name of "abc") {
        const { items } = await nodes.client(name).page();
        expect(items).toEqual(NAMED_ITEMS);
      }
    });
  });
}

/** Declares the tests of these releases. */
export function testContents(releases: readonly Release[]): void {
  describe.each([...releases])("the data of %s", (release) => {
    testNumberedCluster(release);
    testRecovery(release);
    if (RELEASES_WITH_EXPORTS.includes(release)) testExport(release);
    const clusterId = NAMED_CLUSTER_IDS.find(([named]) => named === release)?.[1];
    if (clusterId !== undefined) testNamedCluster(release, clusterId);
  });
}
