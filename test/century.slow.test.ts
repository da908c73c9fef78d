/**
 * The numbers that grow for the life of a cluster, a data directory or a process. None reaches a
 * limit within a century at 50,000 writes a second. Each test names where its numbers are stored,
 * and takes them across a boundary through the real code. Add a test for every new such number.
 *
 * Other counters are doubles that are only compared, subtracted or printed: metrics, work units,
 * request numbers within a node, and positions in the event queue, in batch streams and among
 * ordered calls. They are exact up to 2^53, which is 57 times a century's writes. The counters of
 * written and sent bytes can pass that, and then only round.
 */
import { describe, expect, test } from "bun:test";
import { findBackups, nextBackup } from "../src/actors/backups/backup-names";
import { decode, encode } from "../src/api/etcd/protocol/binary";
import { issueSession, readSession } from "../src/api/service/auth/session-tokens";
import type { Client } from "../src/client";
import { encodeCommandWithAccount } from "../src/codec/commands";
import { decodeEntries, decodeEntryAccount, encodeEntry } from "../src/codec/entries";
import { decodePeerMessage, encodePeerMessage } from "../src/codec/messages";
import { append, bytesBetween, compact, emptyLogShape } from "../src/machines/raft/log-shape";
import { textToKey } from "../src/model/key";
import { LEVEL_MAX } from "../src/model/levels";
import { isSuccessor, nextGeneration } from "../src/model/lineage";
import { formatSessionKey, sessionId } from "../src/model/session";
import { accountId, logIndex, nodeId, revision, START_ID_LIMIT, term } from "../src/model/types";
import { Journal } from "../src/observe/journal";
import { SEGMENT_HEAD, segmentNames } from "../src/observe/journal-files";
import { bunClock } from "../src/platform/clock";
import { ClientNetwork } from "../src/simulation/clients/client-network";
import { SimulatedCluster } from "../src/simulation/cluster/cluster";
import { runUntilSettled } from "../src/simulation/cluster/run-async";
import { Simulation } from "../src/simulation/cluster/simulation";
import { SimulatedDisk } from "../src/simulation/disk/disk";
import { seededCryptography } from "../src/simulation/runtime/cryptography";
import { RESTORED_REVISION_MAX, restoredRevision } from "../src/store/directory/restore";
import { RevisionTimesFile } from "../src/store/directory/revision-times-file";
import { KeyVersions } from "../src/store/kv/key-versions";
import type { KvState } from "../src/store/kv/kv-state";
import { RecordTable } from "../src/store/kv/record-table";
import { FrameClient, put } from "./api/grpc/frame-client";
import { type Age, stateAt, writeOldDirectory } from "./checker/environment/old-directory";
import { listSegments } from "./checker/invariants/stored-log";
import { setCommand } from "./store/kv/applied-log";
import { newItem } from "./store/kv/new-item";
import { FakeClock } from "./support/fake-clock";

const CENTURY_MS = 100 * 365.25 * 86_400_000;
/** The writes of a century. No number grows by more than one with each. */
const CENTURY = 50 * CENTURY_MS;
const WALL_MS = Date.UTC(2030, 0) + CENTURY_MS;

/** Starts three nodes whose numbers are all `start`. `prepare` adds to their state. */
function startOld(start: number, prepare: (state: KvState) => void = () => {}) {
  const age: Age = {
    ...{ index: start, revision: start, term: start, timeMs: WALL_MS },
    ...{ segment: start, batch: start, hardStateSequence: start, incarnation: start },
  };
  const storeLimits = { segmentBytesMax: 1024, preallocateBytes: 512, reserveBytes: 2048 };
  const cluster = new SimulatedCluster({ seed: 1, nodes: 3, streams: true, storeLimits });
  for (const node of cluster.nodes) {
    const state = stateAt({ ...age, level: LEVEL_MAX });
    prepare(state);
    writeOldDirectory(cluster, node, age, state);
    node.wallOffsetMs = WALL_MS - node.wallMs;
  }
  cluster.boot();
  const kit = new Simulation(cluster);
  kit.leader();
  return kit;
}

async function withClient(kit: Simulation, work: (client: Client) => Promise<void>) {
  const network = new ClientNetwork(kit.cluster, {
    onInternalError: (error) => expect(error).toBeNull(),
  });
  try {
    await runUntilSettled(kit.cluster, work(network.addHost("client").createClient()));
  } finally {
    network.close();
  }
}

/** Afterwards, the nodes have only what they have read from their disks. */
function restartAll(kit: Simulation): void {
  kit.until(() => kit.isAgreed);
  for (const node of kit.nodes) kit.kill(node);
  for (const node of kit.nodes) kit.boot(node);
  kit.leader();
  kit.get("any").wait();
  kit.until(() => kit.isAgreed);
}

describe.each([
  ["2^21", 2 ** 21],
  ["eight digits", 10 ** 8],
  ["2^31", 2 ** 31],
  ["2^32", 2 ** 32],
  ["a century", CENTURY],
])("across %s", (_, boundary) => {
  const start = boundary - 2;

  // Indexes and terms are in entries, messages, snapshot names and the hard state. A segment's
  // number is in its file name and in `Positions`. Batch numbers are in headers and durable marks.
  // The incarnation is in the hard state and the handshake, and the sequence selects the slot.
  test("indexes, terms, segments, batches, incarnations and the hard state's sequence", () => {
    const kit = startOld(start);
    for (let count = 0; count < 10; count++) kit.set("key", "v".repeat(500 + count)).wait();
    restartAll(kit);
    restartAll(kit);
    const result = kit.set("key", "last").wait();
    expect(result.revision).toBe(revision(start + 11));
    expect(Math.min(result.index, result.term)).toBeGreaterThan(boundary);
    for (const { disk, running } of kit.nodes) {
      expect(Number(listSegments(disk).at(-1)?.split("-")[1])).toBeGreaterThan(boundary);
      expect(running?.identity.incarnation).toBe(start + 3);
      expect(running?.recovered).toMatchObject({ lostUpTo: null, trimmed: null });
    }
    const joined = kit.join();
    kit.addMember(joined).wait();
    kit.until(() => kit.textAt(joined, "key") === "last");
  });

  // They are varints in items and snapshots, and decimal in JSON, entity tags, cursors and the IDs
  // of events. A fencing token is a revision.
  test("revisions, fencing tokens and the version of a key", async () => {
    const kit = startOld(start, (state) => {
      state.currentRevision = revision(start - 1);
      state.beginHistory();
      state.put(0, { ...newItem("k/old", "", state.nextRevision()), version: start });
    });
    await withClient(kit, async (client) => {
      for (let at = start; at < start + 4; at++) {
        await client.set("k/old", at, { ifRevision: at });
      }
      await client.set("k/new", 0);
      const last = { mod_revision: start + 4, version: start + 4, create_revision: start };
      expect(await client.get("k/old")).toMatchObject(last);
      expect((await client.get("k/old", { revision: boundary }))?.value).toBe(boundary - 1);
      const { items } = await client.history("k/old", { before: boundary + 1, limit: 2 });
      expect(items.map(({ mod_revision }) => mod_revision)).toEqual([boundary, boundary - 1]);
      const listed = await Array.fromAsync(client.list({ prefix: "k/", pageSize: 1 }));
      expect(listed.map(({ key }) => key)).toEqual(["k/new", "k/old"]);
      const watched: number[] = [];
      for await (const { revision } of client.watch({ key: "k/old", from: boundary - 1 })) {
        if (watched.push(revision) === 3) break;
      }
      expect(watched).toEqual([boundary - 1, boundary, boundary + 1]);
      expect((await client.compact(boundary)).compacted_revision).toBe(boundary);
      expect(await client.lock("lock", (token) => token)).toBe(start + 6);
    });
    for (const node of kit.nodes) kit.takeSnapshot(node).wait();
    restartAll(kit);
    expect(kit.get("k/old").wait()).toMatchObject({ version: start + 4, modRevision: start + 4 });
  });

  // A session's ID contains an index, and the key of each write a decimal sequence number. The
  // number of its last use is a varint in snapshots.
  test("the IDs, sequence numbers and use numbers of sessions", () => {
    const session = sessionId(start, "n".repeat(11));
    const kit = startOld(start, ({ sessions }) =>
      sessions.add({
        id: session,
        owner: null,
        usedAtMs: WALL_MS,
        useNumber: start,
        slots: new Map(),
      }),
    );
    const write = (sequence: number) => {
      const idempotencyKey = formatSessionKey({ session, slot: 0, sequence });
      return kit.set("key", `${sequence}`, { idempotencyKey }).wait();
    };
    const results = [boundary - 1, boundary, boundary + 1].map(write);
    expect(results.map(({ kind }) => kind)).toEqual(["set", "set", "set"]);
    for (const node of kit.nodes) kit.takeSnapshot(node).wait();
    restartAll(kit);
    expect(results.at(-1)).toEqual(write(boundary + 1));
    expect(write(boundary)).toMatchObject({ kind: "refused", reason: "sessionExpired" });
    const view = kit.leader().running?.projection.openView();
    expect(view?.sessions.map(({ useNumber }) => useNumber)).toEqual([start + 3]);
  });

  test("the low 32 bits of the revisions in the key index", () => {
    const versions = new KeyVersions();
    const created = [1, boundary - 1, boundary, boundary + 1];
    for (const at of created) versions.add(0, newItem(`key ${at}`, "", at));
    const all = { key: textToKey(""), end: textToKey("") };
    expect(created.map((at) => versions.count(all, revision(at)).count)).toEqual([1, 2, 3, 4]);
  });

  test("the revisions and times in the file of revision times", () => {
    const file = new RevisionTimesFile(new SimulatedDisk().mount(new FakeClock()));
    const spans = [{ first: start, last: boundary + 1, clusterMs: WALL_MS, wallMs: WALL_MS }];
    file.replace(spans);
    expect(file.read()).toEqual(spans);
  });

  test("revisions, versions, terms and watch IDs in etcd's messages", () => {
    const header = { revision: boundary + 1, raft_term: boundary + 1 };
    const kv = { create_revision: start, mod_revision: boundary + 1, version: boundary + 1 };
    const response = { header, watch_id: BigInt(boundary + 1), events: [{ kv }] };
    expect(decode("WatchResponse", encode("WatchResponse", response))).toMatchObject(response);
  });

  test("the rounds of a leader, and the IDs of requests between nodes", () => {
    const position = { term: term(boundary), prevLogIndex: logIndex(boundary) };
    const message = {
      ...({ type: "AppendEntries", prevLogTerm: term(start), entries: [], timeMs: 0 } as const),
      ...{ ...position, leaderCommit: logIndex(start), round: boundary + 1, confirmedAgeMs: null },
    };
    const id = START_ID_LIMIT + boundary;
    const request = { kind: "request", id, timeoutMs: 1, request: { type: "readIndex" } } as const;
    for (const sent of [{ kind: "raft", hasFreeSpace: true, message } as const, request]) {
      expect(decodePeerMessage(encodePeerMessage(sent))).toMatchObject(sent);
    }
  });

  // Each replaced node and each new password takes an ID.
  test("the IDs of members and accounts in entries and session tokens", () => {
    const position = { index: logIndex(boundary), term: term(boundary), timeMs: WALL_MS };
    const configuration = {
      voters: [{ id: nodeId(boundary + 1), peerAddress: "node:9080", diskId: null }],
      learners: [],
      removed: [{ id: nodeId(boundary), diskId: null }],
    };
    const { record } = encodeEntry({ kind: "configuration", configuration }, position);
    expect(decodeEntries(record)).toMatchObject([{ ...position, configuration }]);

    const id = accountId(boundary + 1);
    const command = encodeCommandWithAccount(id, setCommand("key", "value"));
    expect(decodeEntryAccount(encodeEntry({ kind: "command", command }, position))).toBe(id);
    const [cryptography, session] = [seededCryptography("node"), { id, expiresMs: WALL_MS }];
    expect(readSession(cryptography, issueSession(cryptography, session), [])).toEqual(session);
  });

  test("the series and sequence numbers in the names of backups", () => {
    const position = { revision: start, lastIndex: start };
    const first = { ...nextBackup("balsa-c-", null, position, WALL_MS), series: start };
    const next = (sequence: number, series: number) =>
      nextBackup("balsa-c-", { ...first, sequence, series }, position, WALL_MS);
    const newestFirst = [next(0, boundary), next(boundary - 1, start), next(start, start)];
    expect(findBackups(newestFirst.map(({ name }) => name).sort())).toEqual(newestFirst);
  });

  test("the journal's sequence numbers, file names and clocks", () => {
    const clock = new FakeClock();
    const files = new SimulatedDisk().mount(clock);
    files.open(`journal-${boundary - 1}`, { create: true }).write(0, SEGMENT_HEAD);
    const open = () => new Journal({ files, clock, logger: () => {}, segmentBytesMax: 500 });
    const transitions = [boundary - 1, boundary].map((seq) => ({
      ...{ seq, node: nodeId(1), machine: "raft", from: "a", event: "b", to: "c" },
      ...{ term: term(seq), index: seq, reason: "r".repeat(300) },
      ...{ monotonicMs: CENTURY_MS, wallMs: WALL_MS },
    }));
    const journal = open();
    for (const transition of transitions) journal.add(transition);
    journal.close();
    expect(segmentNames(files.list())).toEqual([`journal-${boundary - 1}`, `journal-${boundary}`]);
    expect(open().takeLoaded()).toEqual(transitions);
  });
});

describe("after a century", () => {
  // Deadlines are varints in items, and doubles in the heap. Lease IDs are hashes and do not grow.
  test("keys and leases expire by the cluster time", async () => {
    const kit = startOld(CENTURY);
    await withClient(kit, async (client) => {
      const { lease } = await client.leases.grant(3000);
      await client.set("leased", "v", { lease });
      await client.set("timed", "v", { ttlMs: 3000 });
    });
    const texts = () => ["leased", "timed"].map((key) => kit.textAt(kit.leader(), key));
    kit.run(2000);
    expect(texts()).toEqual(["v", "v"]);
    kit.run(3000);
    expect(texts()).toEqual([null, null]);
  });

  test("a restore still moves the revision ahead, and leaves space for another century", () => {
    const backup = { revision: revision(CENTURY), lastTimeMs: WALL_MS };
    const [earlier = 0, later = 0] = [0, 1].map((ms) => restoredRevision(backup, WALL_MS + ms));
    expect(earlier).toBeGreaterThan(CENTURY);
    expect(later).toBeGreaterThan(earlier);
    const kit = startOld(CENTURY, (state) => {
      state.currentRevision = revision(RESTORED_REVISION_MAX + CENTURY);
      state.beginHistory();
    });
    expect(kit.set("key", "value").wait().revision).toBe(
      revision(RESTORED_REVISION_MAX + CENTURY + 1),
    );
  });

  // Only an operator's `balsa recover` advances it. Its four hexadecimal digits end at 65,535.
  test("the generation in a cluster's ID has counted a recovery a day", () => {
    let [earlier, id] = ["", "0".repeat(32)];
    for (let day = 0; day < 36_525; day++) [earlier, id] = [id, nextGeneration(id, "0".repeat(12))];
    expect(id).toHaveLength(32);
    expect(isSuccessor(id, earlier)).toBe(true);
  });

  test("the size marks of a log count single bytes", () => {
    const sized = (byteLength: number) => ({ term: term(1), byteLength });
    const old = compact(append(emptyLogShape, [sized(CENTURY * 4096)]), logIndex(1));
    expect(bytesBetween(append(old, [sized(43)]), logIndex(2), logIndex(2))).toBe(43);
  });

  test("slots and key IDs are reused, so they depend only on the size of the state", () => {
    const table = new RecordTable(1);
    for (let count = 0; count < 10_000; count++) table.free(table.allocate());
    expect(table.last).toBe(1);
  });

  test("a timer above 2^31 ms does not fire early", async () => {
    let hasFired = false;
    const timer = bunClock.setTimeout(() => {
      hasFired = true;
    }, CENTURY_MS);
    await new Promise<void>((resolve) => bunClock.setTimeout(resolve, 5));
    bunClock.clearTimeout(timer);
    expect(hasFired).toBe(false);
  });
});

describe("numbers that run out within hours", () => {
  // The client then opens another connection (RFC 9113, section 5.1.1).
  test("an HTTP/2 connection serves its last stream ID", async () => {
    const client = new FrameClient({ "/etcdserverpb.KV/Put": async () => ({}) });
    const last = 2 ** 31 - 1;
    client.call(last, "KV/Put", put());
    expect(await client.frameNames()).toContain(`DATA ${last}`);
  });
});
