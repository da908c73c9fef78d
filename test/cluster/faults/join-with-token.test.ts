/** A node that joins a cluster with authentication on enforces it as soon as it serves requests. */
import { expect, test } from "bun:test";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { enableAccounts, requestAs } from "../harness/accounts";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { peerAddressOf } from "../harness/members";

test("a node joins with any account's token and enforces authentication", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const founder = cluster.node(1);
    await cluster.withClient(founder, (client) => client.set("before", "kept"));
    const { add, token: admin } = await enableAccounts(founder);
    const known = await add({ name: "newcomer" });
    const node = cluster.newcomer(4);
    const body = JSON.stringify({ id: 4, peer_address: peerAddressOf(node) });
    const added = await requestAs(founder, admin, "/v1/cluster/members", { method: "POST", body });
    expect(added.status).toBe(202);

    node.start();
    await eventually("the newcomer to say what it lacks", EVENT_MS_MAX, () =>
      node.log().includes("sign in with a valid token") ? true : null,
    );
    await node.kill();
    node.start(["env", `BALSA_TOKEN=${known}`]);
    // Check from the first response on, which comes before the node has applied the log.
    const statuses = new Set<number>();
    await eventually("the newcomer to serve", EVENT_MS_MAX, async () => {
      const [open, own] = await Promise.all(
        ["", admin].map((token) => requestAs(node, token, "/get/before").catch(() => null)),
      );
      if (open) statuses.add(open.status);
      return own?.status === 200 ? true : null;
    });
    expect([...statuses].filter((status) => status < 400)).toEqual([]);
    expect((await requestAs(node, known, "/get/before")).status).toBe(403);
  }));
