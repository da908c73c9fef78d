/** Node a has lost its log and snapshots, and node c its disk. */
import { expect, test } from "bun:test";
import { HARD_STATE_FILE } from "../../../src/store/directory/hard-state";
import { IDENTITY_FILE } from "../../../src/store/directory/identity";
import { recoverNode } from "../../checker/recovery";
import { founded } from "./stage";

test.each([
  ["intact", "--yes` on b,"],
  ["empty", "because no node has data to recover"],
])("if node b is %s, every node names the way out", (disk, advice) => {
  const { a, b, c, stage, three } = founded("1");
  for (const node of three) stage.expectDamage(node);
  for (const node of three) stage.kill(node);
  for (const name of a.disk.list()) {
    if (name !== IDENTITY_FILE && name !== HARD_STATE_FILE) a.disk.lose(name);
  }
  for (const node of disk === "empty" ? [b, c] : [c]) stage.wipe(node);
  stage.start(three);
  stage.demand("advice", () => three.every((node) => stage.hasLogged(node, advice)));
  expect(three.filter((node) => stage.hasLogged(node, "--yes` on a"))).toEqual([]);
  stage.kill(a);
  expect(() => recoverNode(stage, a)).toThrow("no snapshot or log entry is usable");
});
