/** A joining node waits until it is added, catches up, and needs no flag on later starts. */
import { expect, test } from "bun:test";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { type MemberBody, membershipRequest, peerAddressOf } from "../harness/members";
import type { NodeProcess } from "../harness/node-process";
import { freePort } from "../harness/ports";

const says = (node: NodeProcess, words: string) =>
  eventually(`node ${node.id} to say "${words}"`, EVENT_MS_MAX, () =>
    node.log().includes(words) ? true : null,
  );

test("a node waits to be added, becomes a voter, and starts again without a flag", () =>
  withCluster({}, async (cluster) => {
    const first = cluster.node(1);
    const node = cluster.newcomer(4);
    await cluster.withClient(first, (client) => client.set("before", "kept"));
    node.start();
    await says(node, "node 4 is not a member yet; add it");
    expect(await node.stop()).toBe(0);
    node.start();
    const added = await membershipRequest<MemberBody>(cluster, first, "POST", "members?wait=true", {
      body: { id: 4, peer_address: peerAddressOf(node) },
      timeoutMs: EVENT_MS_MAX,
    });
    expect(added).toMatchObject({ status: 200, body: { id: 4, state: "voter" } });
    const read = await cluster.withClient(node, (client) => client.get("before"));
    expect(read).toMatchObject({ ok: true, body: { value: "kept" } });

    expect(await node.stop()).toBe(0);
    const again = cluster.restarted(node, { flags: [] });
    await cluster.writable([again]);
    expect(await again.stop()).toBe(0);

    // The node restarts at another address and announces it automatically.
    const peer_address = `127.0.0.1:${freePort()}`;
    cluster.restarted(again, { flags: ["--peer", peer_address] });
    await eventually("the cluster to know where it is", EVENT_MS_MAX, async () => {
      const member = await membershipRequest<MemberBody>(cluster, first, "GET", "members/4");
      if (!member.ok) return null;
      const { body } = member;
      return body.healthy && body.peer_address === peer_address ? true : null;
    });
  }));
