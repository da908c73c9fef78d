/** Incident reports across an upgrade from 0.4.0, whose journal has no causes, and a rollback. */
import { expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { TEST_MS_MAX } from "../../support/timeouts";
import { parseReport } from "../../ui/report/report-file";
import { withCluster } from "../harness/cluster";
import { balsa } from "../harness/command";
import { checkOutVersion, hasVersion } from "../harness/earlier-version";

const RELEASE = "4238fe7";
/** A busy machine can really pause a process, or slow its disk. */
const NOISE = ["frozen", "slow_disk"];

test.skipIf(!hasVersion(RELEASE))(
  "names the incidents of a mixed cluster, and of a node that was rolled back and upgraded again",
  async () => {
    const version = checkOutVersion(RELEASE);
    using _ = { [Symbol.dispose]: () => rmSync(version, { recursive: true }) };
    await withCluster({ version, flags: ["--election-timeout", "2s"] }, async (cluster) => {
      await cluster.writable();
      let node = await cluster.leader();
      const restart = async (stop: "kill" | "stop", release: string | undefined) => {
        await node[stop]();
        await cluster.writable();
        node = cluster.restarted(node, { version: release });
        await cluster.catchesUp(node);
      };
      const report = async () => {
        const { code, err, out } = await balsa(cluster.nodes, ["report", "-", "--timeout", "20s"]);
        expect(code, err).toBe(0);
        const { data, story } = parseReport(out);
        const incidents = story.incidents.filter(
          ({ kind, nodes: [id] }) => id === node.id && !NOISE.includes(kind),
        );
        const { transitions } = data.nodes.find(({ id }) => id === node.id);
        return { incidents, transitions, kinds: incidents.map(({ kind }) => kind) };
      };

      await restart("kill", undefined);
      const upgraded = await report();
      expect(upgraded.incidents).toMatchObject([{ kind: "killed", outages: [{ scope: "all" }] }]);
      expect(upgraded.transitions[0]).not.toHaveProperty("cause");
      expect(upgraded.transitions.at(-1)).toHaveProperty("cause");

      await restart("stop", version);
      expect(node.log()).not.toContain("journal is disabled");
      await restart("stop", undefined);
      expect((await report()).kinds.at(-1)).toBe("shutdown");
    });
  },
  TEST_MS_MAX,
);
