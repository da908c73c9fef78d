/** The life of a cluster whose nodes are only ever given `--name` and `--peers`. */
import { expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { NamedNodes } from "../harness/named-nodes";
import { freePort } from "../harness/ports";

const TEST_MS = 400_000;
/** The aim for the time from the start of a wiped node until it votes. */
const REPLACED_MS_MAX = 15_000;

async function roll(nodes: NamedNodes, names: string, listed: string): Promise<void> {
  for (const name of names) {
    await nodes.stop(name);
    nodes.start(name, listed);
    await nodes.ready(name);
  }
}

/** Stops three of five nodes at once, as Kubernetes does when it scales down and rolls. */
async function scaleDown(nodes: NamedNodes): Promise<void> {
  await nodes.stop("edc");
  await nodes.client("ab").set("written by two of five", true);
  nodes.start("c", "abc");
  await nodes.ready("c");
  await roll(nodes, "ba", "abc");
}

test(
  "install, update, lose a disk, scale 3 → 5 → 3 → 5 and move, without losing a write",
  () =>
    NamedNodes.run(async (nodes) => {
      nodes.start("abc");
      const { cluster_id } = await nodes.settled("abc");
      await using load = nodes.load("abc");
      await roll(nodes, "cba", "abc");

      await nodes.wipe("b");
      const startMs = performance.now();
      nodes.start("b", "abc");
      const replaced = await nodes.settled("abc");
      const tookMs = Math.round(performance.now() - startMs);
      console.log(`a wiped node voted again after ${tookMs} ms (aim: ${REPLACED_MS_MAX} ms)`);
      expect(replaced).toMatchObject({ cluster_id, removed: [2] });

      nodes.start("de", "abcde");
      await roll(nodes, "cba", "abcde");
      await nodes.settled("abcde");
      await scaleDown(nodes);
      await nodes.settled("abc");

      // One node returns with its old volume, and the other with a new one.
      await nodes.wipe("e");
      nodes.start("de", "abcde");
      await nodes.settled("abcde");
      expect(existsSync(nodes.node("d").dataPath("removed-identity.balsa"))).toBe(true);

      await nodes.stop("abcde");
      for (const name of "abcde") nodes.portsOf(name).peer = freePort();
      nodes.start("abcde");
      expect(await nodes.settled("abcde")).toMatchObject({ cluster_id });

      const keys = await load.stop();
      expect(keys.length).toBeGreaterThan(20);
      for (const name of "abcde") {
        const stored = await Array.fromAsync(
          nodes.client(name).list({ prefix: "load/" }),
          ({ key }) => key,
        );
        expect(keys.filter((key) => !stored.includes(key))).toEqual([]);
      }
    }),
  TEST_MS,
);
