/**
 * A request at or around the limits is refused before the append, or else it is replicated, and
 * survives a snapshot, a restart, a backup and a restore. It is refused only if it exceeds a limit.
 */
import { expect } from "bun:test";
import { decodeEntryCommand } from "../../../../src/codec/entries";
import type { RequestLimits } from "../../../../src/model/request-limits";
import { KvProjection } from "../../../../src/store/kv/kv-projection";
import type { LogStore } from "../../../../src/store/ports";
import { loadSnapshot } from "../../../../src/store/snapshots/snapshot-loader";
import { collectItems, SnapshotRig, sourceOf } from "../../../store/snapshots/snapshot-rig";
import { inspect } from "../../../support/inspect";
import type { SeededRandom } from "../../../support/seeded-random";
import { type TestNode, testNode } from "../../rest/test-node";
import { httpOutcome, openSenders } from "./senders";
import { around, drawSet, drawTxn, isValid, times } from "./writes";

const HOUR_MS = 3_600_000;
const MiB = 1024 * 1024;

/** A POST request, and whether it is within the limits. */
type OtherRequest = readonly [path: string, body: object, isValid: boolean];

/** Draws requests for the limits that do not concern keys. */
const OTHER_REQUESTS: Record<string, (random: SeededRandom, id: number) => OtherRequest> = {
  grant(random) {
    const ttlMs = around(random, 9_000_000_000_000);
    return ["/v1/leases", { ttl: `${ttlMs}ms` }, ttlMs <= 9_000_000_000_000];
  },
  renewal(random) {
    const leases = times(around(random, 1000), (at) => `${2n ** 62n + BigInt(at)}`);
    return ["/v1/leases/renew", { leases }, leases.length <= 1000];
  },
  lock(random, id) {
    const name = `${id}-`.padEnd(around(random, 1009), "n");
    const value = "v".repeat(around(random, MiB, 1));
    return [`/v1/locks/${name}`, { ttl: "1h", value }, name.length <= 1009 && value.length <= MiB];
  },
  account(random, id) {
    const name = `a${id}-`.padEnd(around(random, 1024), "n");
    const [count, bytes] = [around(random, 100), around(random, 1024)];
    // The log stores each byte of "é" as two.
    const prefixes = times(
      count,
      (at) => `${1000 + at}${"é".repeat(500)}${"p".repeat(bytes - 1004)}`,
    );
    const isWithin = name.length <= 1024 && count <= 100 && bytes <= 1024;
    return ["/v1/auth/accounts", { name, read: prefixes, write: prefixes }, isWithin];
  },
};

/** Sends `rounds` requests of each kind through each front end of a follower. */
export async function checkLimits(
  random: SeededRandom,
  limits: RequestLimits,
  rounds: number,
): Promise<void> {
  const node = testNode({ nodes: 3, streams: true });
  const { close, internalErrors, request, senders } = openSenders(node, limits);
  const lease = await node.grant(HOUR_MS);
  const outcomes = new Set<string>();
  const { log } = node.cluster.leader().running;
  const expectOutcome = async (label: string, expected: string, send: () => Promise<string>) => {
    const before = log.lastIndex;
    expect(`${label}: ${await send()}`).toBe(`${label}: ${expected}`);
    node.run(300);
    if (expected === "refused") expect(writesAfter(log, before)).toEqual([]);
    outcomes.add(expected);
  };
  let id = 0;
  try {
    for (let round = 0; round < rounds; round++) {
      for (const [name, sender] of Object.entries(senders)) {
        for (const kind of sender.kinds) {
          const write = (kind === "set" ? drawSet : drawTxn)(random, ++id, limits, sender);
          const { key, value } = write.kind === "set" ? write : write.success[0];
          const references = { lease, revision: node.projection.get(key)?.modRevision ?? 0 };
          const isAccepted = isValid(write, limits, sender);
          const lacksMatch =
            sender.tagsMax > 1 && write.tags > 0 && !write.isNoneMatch && references.revision === 0;
          const expected = isAccepted ? (lacksMatch ? "condition failed" : "ok") : "refused";
          await expectOutcome(`${kind} ${id} by ${name}`, expected, () =>
            sender.send(write, references),
          );
          if (expected !== "ok") continue;
          const stored = node.projection.get(key).value;
          expect(Buffer.from(stored.text ?? stored.bytes).equals(Buffer.from(value))).toBe(true);
        }
      }
      for (const [name, draw] of Object.entries(OTHER_REQUESTS)) {
        const [path, body, isWithin] = draw(random, ++id);
        const send = async () =>
          httpOutcome(...(await request("POST", path, JSON.stringify(body))));
        await expectOutcome(`${name} ${id}`, isWithin ? "ok" : "refused", send);
      }
    }
  } finally {
    await close();
  }
  expect(internalErrors).toEqual([]);
  expect([...outcomes]).toContainValues(["ok", "refused"]);
  await expectDurable(node);
}

/** Leaves out the entries that the client and the leader propose of their own accord. */
function writesAfter(log: LogStore, index: number): string[] {
  const entries = index < log.lastIndex ? log.read(index + 1, log.lastIndex, Infinity) : [];
  const commands = entries.filter(({ kind }) => kind === "command");
  const ops = commands.map((entry) => decodeEntryCommand(entry).op);
  return ops.filter((op) => op !== "openSession" && op !== "compact");
}

/** Checks that all nodes have the state, and that a snapshot and a restored backup have it too. */
async function expectDurable(node: TestNode): Promise<void> {
  const { cluster } = node;
  const { contentHash } = node.projection;
  const digestOf = (kv: KvProjection) =>
    collectItems(kv).map(
      ({ key, value, version }) =>
        Bun.hash(`${key} ${version}`) ^ Bun.hash(value.bytes ?? value.text ?? value.json),
    );
  const items = digestOf(node.projection);

  const backup = await node.execute({ kind: "backup" });
  const file = sourceOf(new Uint8Array(Buffer.concat([...backup.chunks])));
  backup.release();
  const loaded = loadSnapshot({ file, expected: {}, makeProjection: () => new KvProjection() });
  expect(digestOf(loaded.state)).toEqual(items);
  const rig = new SnapshotRig({ restoreFrom: file, resolveClusterId: () => "c".repeat(32) });
  expect(digestOf(rig.open().projection)).toEqual(items);

  const snapshot = await node.execute({ kind: "snapshot" });
  const restarted = node.restart();
  expect(inspect(restarted.simulated).context.snapshot).toEqual(snapshot);
  expect(cluster.nodes.map(({ running }) => running.projection.contentHash)).toEqual(
    times(3, () => contentHash),
  );
}
