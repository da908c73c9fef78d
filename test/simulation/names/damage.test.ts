/** A named node with corrupt or rolled-back data replaces itself, within limits. */
import { expect, test } from "bun:test";
import type { SimulatedNode } from "../../../src/simulation/node";
import {
  DAMAGE_PERIOD_MS,
  ROLLBACK_FILE,
  SELF_REPLACEMENTS_MAX,
} from "../../../src/store/directory/damage-records";
import { corruptions, playDamage } from "../../checker/damage";
import { founded, type NamedStage } from "./stage";

const KINDS = ["log", "hardState", "identity"] as const;

function corrupt(stage: NamedStage, node: SimulatedNode, kind: (typeof KINDS)[number] = "log") {
  stage.expectDamage(node);
  stage.kill(node);
  corruptions[kind](node);
  stage.boot(node);
}

const filesOf = ({ disk }: SimulatedNode, prefix: string) =>
  disk.list().filter((name) => name.startsWith(prefix));

test.each(["1", "2"])("damaged disks heal despite random faults (seed %s)", (seed) => {
  expect(() => playDamage(seed)).not.toThrow();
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
  expect(stage.hasLogged(a, "restore a backup")).toBe(true);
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

test("a node that lists only itself exits", () => {
  const { a, stage } = founded("1", 1);
  corrupt(stage, a);
  stage.run(100);
  expect(a.end).toMatchObject({ kind: "stopped", reason: { code: "log_corrupted" } });
});
