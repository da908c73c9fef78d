/** Tests corruption of the log on disk (guarantees 4 and 5). */
import { expect, test } from "bun:test";
import { readdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { type Cluster, withCluster } from "../harness/cluster";
import { balsa } from "../harness/command";
import { eventually } from "../harness/deadline";
import type { NodeProcess } from "../harness/node-process";

const VALUES = 40;
/** Large enough that the next write moves the durability mark past the value. */
const VALUE_BYTES = 256 * 1024;
const STOPPED_BY_A_FAULT = 1;
const ALONE_TIMEOUT_MS = 3_000;

const textOf = (at: number) => `value-${at}-`.padEnd(VALUE_BYTES, "x");

async function writeValues(cluster: Cluster, from = 0): Promise<void> {
  for (let at = from; at < from + VALUES; at++) {
    await cluster.write(cluster.inTurn(), `${at}`, textOf(at));
  }
}

async function expectValues(cluster: Cluster, node: NodeProcess, count: number): Promise<void> {
  for (let at = 0; at < count; at++) {
    expect((await cluster.read(node, `${at}`)).value).toBe(textOf(at));
  }
}

interface Place {
  readonly path: string;
  readonly offset: number;
}

/** Returns the position of value number `at` in the node's log. */
function placeOf(node: NodeProcess, at: number): Place {
  for (const name of readdirSync(node.options.dataDirectory).filter((it) =>
    it.startsWith("log-"),
  )) {
    const path = node.dataPath(name);
    const offset = readFileSync(path).indexOf(`value-${at}-`);
    if (offset >= 0) return { path, offset };
  }
  throw new Error(`value ${at} is not in the log of node ${node.id}`);
}

function flipBit({ path, offset }: Place): void {
  const bytes = readFileSync(path);
  bytes[offset] = (bytes[offset] ?? 0) ^ 1;
  writeFileSync(path, bytes);
}

test("a follower with a corrupt log refuses to start, and the others continue", () =>
  withCluster({}, async (cluster) => {
    await writeValues(cluster);
    await cluster.caughtUp();
    const [follower] = cluster.others(await cluster.leader());
    if (!follower) throw new Error("a cluster of one");
    await follower.kill();

    const place = placeOf(follower, VALUES / 2);
    flipBit(place);

    follower.start();
    expect(await follower.exitCode(EVENT_MS_MAX)).toBe(STOPPED_BY_A_FAULT);
    expect(follower.logTail()).toContain("log_corrupted");
    expect(follower.logTail()).toContain(place.path);
    await cluster.writable();
    await expectValues(cluster, cluster.inTurn(), VALUES);
  }));

test("a corrupt acknowledged last write is not trimmed as a torn tail", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const node = cluster.inTurn();
    await cluster.write(node, "0", textOf(0));
    await node.kill();
    flipBit(placeOf(node, 0));
    node.start();
    expect(await node.exitCode(EVENT_MS_MAX)).toBe(STOPPED_BY_A_FAULT);
    expect(node.logTail()).toContain("log_corrupted");

    const [, directory = ""] = /`balsa salvage (.+?)`/.exec(node.logTail()) ?? [];
    const check = await balsa([], ["salvage", directory]);
    expect(check).toMatchObject({ code: 1, out: expect.stringContaining("1 later log entry") });
    const recovery = await balsa([], ["recover", "--data", directory, "--yes", "--force"]);
    expect(recovery).toMatchObject({ code: 0, out: expect.stringContaining("are lost, even if") });
    node.start();
    await cluster.writable();
  }));

test("a follower that lost its log tail elects no node that lacks those entries", () =>
  withCluster({}, async (cluster) => {
    const leader = await cluster.leader();
    const [cut, absent] = cluster.others(leader);
    if (!cut || !absent) throw new Error("expected three nodes");
    // Only the leader and the node whose log will be truncated acknowledge these writes.
    await absent.kill();
    await writeValues(cluster);
    await cluster.caughtUp();
    await Promise.all([leader.kill(), cut.kill()]);
    const { path, offset } = placeOf(cut, 1);
    truncateSync(path, offset);

    // These two form a majority, but neither has the acknowledged writes.
    cut.start();
    absent.start();
    await eventually("the two nodes to connect", EVENT_MS_MAX, async () =>
      (await cluster.status(cut)).quorum.reachable === 2 ? true : null,
    );
    const alone = await cluster.writable([cut, absent], ALONE_TIMEOUT_MS).catch(() => "refused");
    expect(alone).toBe("refused");

    leader.start();
    await cluster.writable();
    await cluster.catchesUp(cut);
    await expectValues(cluster, cut, VALUES);
  }));
