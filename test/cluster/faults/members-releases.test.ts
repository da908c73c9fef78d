/** Changes the members of a cluster that mixes this version and the last release, under load. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { PREVIOUS_RELEASE } from "../../released/releases";
import { sameContents } from "../harness/bulk";
import { STEADY_LEADER, withCluster } from "../harness/cluster";
import { checkOutVersion, hasVersion } from "../harness/earlier-version";
import type { LoadHistory } from "../harness/history";
import { expectLinearizable } from "../harness/linearizability";
import { underLoad } from "../harness/load";
import { change, grow, lead, shrink, votersBy } from "../harness/members";

const WRITES_BETWEEN = 200;
const flags = ["--snapshot-entries", "500", ...STEADY_LEADER];

describe.skipIf(!hasVersion(PREVIOUS_RELEASE))(`a cluster mixed with ${PREVIOUS_RELEASE}`, () => {
  let released = "";
  beforeAll(() => {
    released = checkOutVersion(PREVIOUS_RELEASE);
  });
  afterAll(() => rmSync(released, { recursive: true, force: true }));

  // Nodes with odd IDs run the release.
  test.each([
    ["an old", 1],
    ["a new", 2],
  ])("grows to five, replaces a node and shrinks under %s leader", (_, leaderId) =>
    withCluster({ flags, version: released }, async (cluster) => {
      expect(await cluster.node(2).stop()).toBe(0);
      await cluster.catchesUp(cluster.restarted(cluster.node(2), { version: undefined }));
      const leader = cluster.node(leaderId);
      await lead(cluster, leader);
      const add = (id: number) =>
        grow(cluster, cluster.newcomer(id, flags, id % 2 === 1 ? released : undefined));
      const replaceThird = async () => {
        const lost = cluster.node(3);
        cluster.dismiss(lost);
        await lost.kill();
        await add(6);
        await change(cluster, leader, "DELETE", `members/${lost.id}`);
      };
      const steps = [
        () => add(4),
        () => add(5),
        replaceThird,
        () => shrink(cluster, cluster.node(4)),
        () => shrink(cluster, leader),
      ];
      const scenario = async (seen: LoadHistory) => {
        await seen.moreWrites(WRITES_BETWEEN);
        for (const step of steps) {
          await step();
          await seen.moreWrites(WRITES_BETWEEN);
        }
      };
      const history = await underLoad(cluster, scenario, {
        clients: 24,
        persistent: true,
        requestTimeoutMs: 20_000,
      });
      expect(history.failures).toEqual([]);
      const remaining = [1, 2, 5, 6].filter((id) => id !== leaderId);
      for (const node of cluster.nodes) expect(await votersBy(cluster, node)).toEqual(remaining);
      await cluster.caughtUp();
      await sameContents(cluster);
      expectLinearizable(history);
    }),
  );
});
