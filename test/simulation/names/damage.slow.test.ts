/** A named node with corrupt or rolled-back data replaces itself, within limits. */
import { expect, test } from "bun:test";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import {
  createRollbackMarker,
  DAMAGE_PERIOD_MS,
  ROLLBACK_FILE,
  SELF_REPLACEMENTS_MAX,
} from "../../../src/store/directory/damage-records";
import { FIRST_BATCH_OFFSET } from "../../../src/store/log/segment-format";
import { takeSnapshot } from "../../checker/actions/snapshot";
import { playDamage } from "../../checker/damage";
import {
  type Corruption,
  corruptions,
  FATAL_CORRUPTIONS as KINDS,
} from "../../checker/environment/corruptions";
import { inspect } from "../../support/inspect";
import { founded, type NamedStage } from "./stage";

function corrupt(stage: NamedStage, node: SimulatedNode, kind: Corruption = "log") {
  stage.expectDamage(node);
  stage.kill(node);
  corruptions[kind](node);
  stage.boot(node);
}

const followerIn = ({ cluster }: NamedStage, nodes: readonly SimulatedNode[]) =>
  nodes.find((node) => node !== cluster.leader()) ?? expect.unreachable();

const filesOf = ({ disk }: SimulatedNode, prefix: string) =>
  disk.list().filter((name) => name.startsWith(prefix));

test("damaged disks heal despite random faults", () => {
  expect(() => playDamage("1")).not.toThrow();
});

test.each([...KINDS])("a node with a corrupt %s waits for a healthy majority", (kind) => {
  const { a, c, stage, three } = founded("1");
  stage.kill(a);
  corrupt(stage, c, kind);
  stage.run(2_000);
  expect([c.isUp, c.running, filesOf(c, "removed-")]).toEqual([true, null, []]);
  expect(stage.hasLogged(c, "its data is damaged")).toBe(true);
  stage.boot(a);
  stage.settle(three);
  expect(Number(c.id)).toBe(4);
  expect(filesOf(c, "removed-log-")).not.toEqual([]);
  expect(stage.hasLogged(c, "has replaced itself")).toBe(true);
});

test.each([...KINDS])("nodes that all have a corrupt %s found no cluster", (kind) => {
  const { a, stage, three } = founded("1");
  for (const node of three) corrupt(stage, node, kind);
  stage.run(2_000);
  expect(three.map(({ running }) => running)).toEqual([null, null, null]);
  expect(stage.hasLogged(a, "balsa salvage")).toBe(true);
});

test("a node on a failing disk stops replacing itself, until a day has passed", () => {
  const { c, stage, three } = founded("1");
  for (let count = 0; count < SELF_REPLACEMENTS_MAX; count++) {
    corrupt(stage, c);
    stage.settle(three);
  }
  corrupt(stage, c);
  stage.run(100);
  expect(c.end).toMatchObject({ kind: "stopped", reason: { code: "log_corrupted" } });
  expect(stage.hasLogged(c, "its disk is probably failing")).toBe(true);
  c.wallOffsetMs = DAMAGE_PERIOD_MS;
  stage.boot(c);
  stage.settle(three);
  expect(filesOf(c, "damage-")).toHaveLength(1);
});

test("restarts without a majority neither use up the limit nor hide a rollback", () => {
  const { a, c, stage, three } = founded("1");
  const earlier = c.disk.durableCopy();
  for (let starts = 0; starts < 2; starts++) {
    stage.kill(c);
    stage.boot(c);
    stage.settle(three);
  }
  stage.kill(c);
  stage.rollBack(c, earlier);
  stage.kill(a);
  for (let count = 0; count <= SELF_REPLACEMENTS_MAX; count++) {
    stage.kill(c);
    stage.boot(c);
    stage.run(1_000);
    expect([c.isUp, c.running, c.disk.has(ROLLBACK_FILE)]).toEqual([true, null, true]);
  }
  stage.boot(a);
  stage.settle(three);
  expect([Number(c.id), c.disk.has(ROLLBACK_FILE)]).toEqual([4, false]);
});

test("the leader detects a rollback to a copy from after the last start", () => {
  const { stage, three } = founded("1");
  const follower = followerIn(stage, three);
  const earlier = follower.disk.durableCopy();
  stage.settle(three);
  stage.kill(follower);
  stage.rollBack(follower, earlier);
  stage.boot(follower);
  stage.demand("a replacement", () => follower.id === 4);
  stage.settle(three);
  expect(stage.hasLogged(follower, "has acknowledged entry")).toBe(true);
});

test("a node that knows of its lost entries keeps its ID, and is unready until it votes", () => {
  const { stage, three } = founded("1");
  const follower = followerIn(stage, three);
  const { disk, id } = follower;
  stage.expectDamage(follower);
  // A start records the length of the log, so the next one notices the cut.
  stage.kill(follower);
  stage.boot(follower);
  stage.kill(follower);
  disk.cut(filesOf(follower, "log-").at(-1) ?? "", FIRST_BATCH_OFFSET);
  // Entries are applied before they are durable, so a slow disk leaves it caught up without a vote.
  disk.syncDelayMs = () => 400;
  stage.boot(follower);
  const reasons = new Set<string | null | undefined>();
  stage.demand("the entries are stored again", () => {
    if (inspect(follower)?.context.lostEntries === null) return true;
    reasons.add(follower.running?.actor.handle.status.notReadyReason());
    return false;
  });
  expect([...reasons]).toContainEqual(expect.stringContaining("has lost log entries"));
  expect([...reasons]).not.toContain(null);
  stage.settle(three);
  expect([follower.id, follower.running?.actor.handle.status.notReadyReason()]).toEqual([id, null]);
});

test("a node with an unwritable disk exits and changes nothing, and heals later", () => {
  const { c, stage, three } = founded("1");
  const { configuration } = stage;
  c.disk.readOnly = true;
  corrupt(stage, c);
  const files = c.disk.list();
  stage.run(2_000);
  expect(c.end?.kind).toBe("stopped");
  expect([c.disk.list(), stage.configuration]).toEqual([files, configuration]);
  c.disk.readOnly = false;
  stage.boot(c);
  stage.demand("a replacement", () => c.id === 4);
  stage.settle(three);
});

test("a node whose snapshots are all corrupt replaces itself", () => {
  const { c, stage, three } = founded("1");
  // The second snapshot deletes the start of the log.
  for (let count = 0; count < 2; count++) {
    stage.set("large", `${count}`.repeat(20_000)).wait();
    stage.settle(three);
    takeSnapshot(stage, c, 1_000);
    stage.demand("a snapshot", () => c.running?.snapshots.published.length === count + 1);
  }
  corrupt(stage, c, "snapshots");
  stage.demand("a replacement", () => c.id === 4);
  stage.settle(three);
  expect(stage.hasLogged(c, "snapshot_corrupted")).toBe(true);
  expect(filesOf(c, "removed-snapshot-")).toHaveLength(2);
});

test("nodes that are all marked as rolled back advise a recovery instead of a restore", () => {
  const { a, stage, three } = founded("1");
  for (const node of three) stage.kill(node);
  for (const node of three) {
    stage.expectDamage(node);
    createRollbackMarker(node.disk.mount(stage.cluster.clock));
    stage.boot(node);
  }
  stage.run(1_000);
  expect(stage.hasLogged(a, "`balsa recover` on the node with the latest log")).toBe(true);
  expect(stage.hasLogged(a, "balsa restore")).toBe(false);
});

test("a node that lists only itself exits", () => {
  const { a, stage } = founded("1", 1);
  corrupt(stage, a);
  stage.run(100);
  expect(a.end).toMatchObject({ kind: "stopped", reason: { code: "log_corrupted" } });
});
