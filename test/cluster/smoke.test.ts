/** One end-to-end test on real processes. `npm run test:cluster` runs the others. */
import { expect, test } from "bun:test";
import { EVENT_MS_MAX } from "../support/timeouts";
import { withCluster } from "./harness/cluster";
import { eventually } from "./harness/deadline";

/** Longer than the default, so that other load on the machine causes no election. */
const flags = ["--election-timeout", "1s"];

test("a write is readable on another node and survives a leader kill and restart", () =>
  withCluster({ flags }, async (cluster) => {
    const leader = await cluster.leader();
    const [one, other] = cluster.others(leader);
    if (!one || !other) throw new Error("expected three nodes");
    const read = async (node = one) => {
      const reply = await cluster.withClient(node, (client) => client.get("name"));
      return reply.ok ? reply.body.value : reply.detail;
    };

    const written = await cluster.withClient(one, (client) => client.set("name", "balsa"));
    expect(written.ok).toBe(true);
    expect(await read(other)).toBe("balsa");

    await leader.kill();
    await cluster.writable();
    expect(await read(one)).toBe("balsa");
    expect(await read(other)).toBe("balsa");
    await eventually("the dead node to show in the status", EVENT_MS_MAX, async () => {
      const { nodes } = await cluster.status(one);
      return nodes.some(({ id, healthy }) => id === leader.id && !healthy) ? true : null;
    });

    leader.start();
    await cluster.catchesUp(leader);
    expect(await read(leader)).toBe("balsa");
    expect(await Promise.all(cluster.nodes.map((node) => node.stop()))).toEqual([0, 0, 0]);
  }));
