/** A revoked permission is denied on every node, including lagging ones. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { enableAccounts, requestAs } from "../harness/accounts";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { BUSY_MACHINE_FLAGS, isTimed } from "../harness/timing";

/** The guaranteed maximum time that a stream stays open after its permission is revoked. */
const STREAM_MS_MAX = 1_000;

test(
  "a removed account cannot read or write, even through a node that was paused",
  () =>
    withCluster({ flags: BUSY_MACHINE_FLAGS }, async (cluster) => {
      const leader = await cluster.leader();
      const [frozen, other] = cluster.others(leader);
      if (!frozen || !other) throw new Error("expected three nodes");
      const { add, token: admin } = await enableAccounts(leader);
      const worker = await add({ name: "worker", read: ["app/"], write: ["app/"] });
      const set = (node: typeof leader, value: string) =>
        requestAs(node, worker, "/v1/kv/app/a", { method: "PUT", body: value });
      // Every node denies the request immediately, regardless of its applied index.
      for (const node of cluster.nodes) expect((await set(node, "1")).status).toBe(200);

      const streams = await Promise.all(
        cluster.nodes.map((node) => requestAs(node, worker, "/v1/watch?prefix=app/")),
      );
      frozen.signal("SIGSTOP");
      const removed = await requestAs(leader, admin, "/v1/auth/accounts/worker", {
        method: "DELETE",
      });
      expect(removed.status).toBe(200);
      const removedMs = performance.now();
      // These requests wait in the paused node's sockets and are handled first when it resumes.
      const late = [set(frozen, "late"), requestAs(frozen, worker, "/v1/kv/app/a")];
      for (const node of [leader, other]) expect((await set(node, "2")).status).toBe(401);
      for (const [at, node] of cluster.nodes.entries()) {
        if (node === frozen) continue;
        expect(await streams[at]?.text()).toContain('"code":"forbidden"');
        if (isTimed) expect(performance.now() - removedMs).toBeLessThan(STREAM_MS_MAX);
      }
      frozen.signal("SIGCONT");
      for (const response of await Promise.all(late)) {
        expect(response.status).toBeGreaterThanOrEqual(400);
        expect(await response.text()).not.toContain('"value"');
      }
      const held = await requestAs(leader, admin, "/v1/kv/app/a");
      expect(await held.json()).toMatchObject({ version: 3 });

      // The revocation also holds on the next leader and on a restarted node.
      await leader.kill();
      await eventually("another leader", EVENT_MS_MAX, async () => {
        const response = await requestAs(other, admin, "/v1/kv/app/a").catch(() => null);
        return response?.status === 200 ? true : null;
      });
      for (const node of [frozen, other]) expect((await set(node, "3")).status).toBe(401);
      await leader.start();
      const again = await eventually("the restarted node", EVENT_MS_MAX, () =>
        set(leader, "4").catch(() => null),
      );
      // Until the node has replayed its log, the leader authorizes its requests.
      expect([401, 403]).toContain(again.status);
    }),
  TEST_MS_MAX,
);

test(
  "--disable-accounts turns authentication off and is recorded in the audit log",
  () =>
    withCluster({ flags: BUSY_MACHINE_FLAGS }, async (cluster) => {
      const leader = await cluster.leader();
      const [node] = cluster.others(leader);
      if (!node) throw new Error("expected three nodes");
      await enableAccounts(leader);
      expect((await requestAs(leader, "", "/v1/kv/a")).status).toBe(401);
      await node.stop();
      const auditLog = join(cluster.folder, "audit.log");
      const flags = ["--disable-accounts", "yes", "--audit-log", auditLog];
      cluster.restarted(node, { flags });
      await eventually("everybody to be let in", EVENT_MS_MAX, async () =>
        (await requestAs(leader, "", "/v1/kv/a")).status === 404 ? true : null,
      );
      const record = { account: null, action: "disable accounts", of: [], outcome: "applied" };
      await eventually("the line of the audit log", EVENT_MS_MAX, async () =>
        readFileSync(auditLog, "utf8").endsWith("\n") ? true : null,
      );
      expect(JSON.parse(readFileSync(auditLog, "utf8"))).toMatchObject({
        node: node.id,
        ...record,
      });
    }),
  TEST_MS_MAX,
);
