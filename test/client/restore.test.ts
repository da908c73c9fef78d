/** Long-running calls continue after a restore replaces the cluster. */
import { describe, expect, test } from "bun:test";
import { createClient } from "../../src/client";
import { KnownCluster } from "../../src/client/http/known-cluster";
import { nextGeneration } from "../../src/model/lineage";
import { testApi } from "../api/rest/test-api";
import { until } from "../support/until";
import { A, B, C, createClientFor } from "./three-endpoints";

/** A cluster whose streams break when it is stopped, and a client that reaches it directly. */
function clusterOf(id) {
  const { api, node } = testApi({ clusterId: id });
  const stopped = new AbortController();
  const behaviour = async (request) => {
    const response = await api.handle(request);
    const { signal } = stopped;
    return new Response(response.body.pipeThrough(new TransformStream(), { signal }), response);
  };
  const fetch = (url, init) => api.handle(new Request(url, init));
  const direct = createClient({ endpoints: ["localhost"], surroundings: { fetch } });
  return { behaviour, direct, node, stop: () => stopped.abort() };
}

describe.each([
  ["the same endpoints", [A, B, C]],
  ["fewer endpoints", [B]],
])("after a restore at %s", (_, restoredAt) => {
  async function begin() {
    const { client, network } = createClientFor(A, B, C);
    const [old, restored] = [clusterOf("old"), clusterOf("restored")];
    // The client has reached the old cluster at every endpoint.
    for (const up of [B, C, A]) {
      for (const at of [A, B, C]) network.script(at, at === up ? old.behaviour : "refused");
      await network.settle(client.status());
    }
    const restore = () => {
      for (const at of [A, B, C]) {
        network.script(at, restoredAt.includes(at) ? restored.behaviour : "refused");
      }
      old.stop();
    };
    return { client, network, old, restore, restored };
  }

  /** Makes the client adopt the new cluster through another call first. */
  async function adopt({ client, network }) {
    while (client.clusterId !== "restored") await network.settle(client.status().catch(() => {}));
  }

  test.each([false, true])("a watch with initial reloads (adopted before: %p)", async (early) => {
    const scene = await begin();
    const { client, network, old, restore, restored } = scene;
    await old.direct.set("a", "old");
    await old.direct.set("b", "old");
    // The same revision has another value in the new cluster.
    await restored.direct.set("a", "restored");
    await restored.direct.set("other", 1);
    const watch = client.watch({ key: ["a", "b"], initial: true });
    await network.settle(watch.next());
    await old.direct.set("b", "later");
    await network.settle(watch.next());
    restore();
    if (early) await adopt(scene);
    expect((await network.settle(watch.next())).value.events).toMatchObject([
      { type: "set", key: "a", value: "restored" },
      { type: "delete", key: "b" },
    ]);
    await restored.direct.set("b", "new");
    expect((await network.settle(watch.next())).value.events).toMatchObject([{ value: "new" }]);
    await watch.return();
  });

  test.each([false, true])("a plain watch throws (adopted before: %p)", async (early) => {
    const scene = await begin();
    const watch = scene.client.watch({ key: "a", progress: true });
    await scene.network.settle(watch.next());
    scene.restore();
    if (early) await adopt(scene);
    const next = scene.network.settle(watch.next());
    await expect(next).rejects.toMatchObject({ code: "wrong_cluster" });
  });

  test("a plain watch throws the same if the new cluster is behind its revision", async () => {
    const scene = await begin();
    for (const value of [1, 2, 3]) await scene.old.direct.set("a", value);
    const watch = scene.client.watch({ key: "a", progress: true });
    await scene.network.settle(watch.next());
    scene.restore();
    await adopt(scene);
    const next = scene.network.settle(watch.next());
    await expect(next).rejects.toMatchObject({ code: "wrong_cluster" });
  });

  test("a registration sets its last value, even if its lease is in the backup", async () => {
    const { client, network, old, restore, restored } = await begin();
    const registration = await network.settle(client.register("web/1", "backed up"));
    const lease = `${await restored.node.grant(10_000, old.node.items.get("web/1").lease)}`;
    await restored.direct.set("web/1", "backed up", { lease });
    await network.settle(registration.set("latest"));
    restore();
    await network.settle(network.passes(10_000));
    expect((await restored.direct.get("web/1")).value).toBe("latest");
    expect(registration.signal.aborted).toBe(false);
    await network.settle(registration.end());
  });

  test("a mirror replaces its keys, although the revision decreases", async () => {
    const { client, network, old, restore, restored } = await begin();
    for (const key of ["m/a", "m/b"]) await old.direct.set(key, "old");
    await restored.direct.set("m/a", "restored");
    const mirror = await network.settle(client.mirror("m/"));
    const changed = new Promise((resolve) => mirror.onChange(resolve));
    restore();
    await network.settle(changed);
    mirror.close();
    expect([mirror.entries(), mirror.revision]).toEqual([[["a", "restored"]], 1]);
  });

  test("a worker aborts its job, and runs those of the new cluster", async () => {
    const { client, network, old, restore, restored } = await begin();
    await old.direct.queue("q").add("old");
    await restored.direct.queue("q").add("restored");
    let lease = null;
    const done = Promise.withResolvers();
    const run = async ({ value }, signal) => {
      if (value === "restored") return done.resolve();
      // This lease of another client has the ID that the worker's had.
      const claim = old.node.items.values().find((item) => item.lease);
      lease = `${await restored.node.grant(600_000, claim.lease)}`;
      restore();
      return new Promise((resolve) => signal.addEventListener("abort", resolve));
    };
    const worker = await network.settle(client.queue("q").work(run));
    await network.settle(done.promise);
    await network.settle(worker.close());
    expect(old.node.items.values().some((item) => `${item.lease}` === lease)).toBe(true);
    expect((await restored.direct.leases.list()).items).toMatchObject([{ lease }]);
    expect(await restored.direct.count("q/")).toBe(0);
  });

  test("an observer of an election yields the leader of the new cluster", async () => {
    const { client, network, restore, restored } = await begin();
    const leaders = client.leaders("job");
    expect((await network.settle(leaders.next())).value).toBeNull();
    restore();
    const next = () => network.settle(leaders.next());
    const { value } = await restored.direct.elect("job", next, { value: "me" });
    expect(value).toMatchObject({ value: "me" });
    await leaders.return();
  });

  test("a waiter for a lock acquires it in the new cluster", async () => {
    const { client, network, old, restore } = await begin();
    await old.direct.lock("job", async () => {
      const held = client.lock("job", () => client.clusterId);
      await until(() => old.node.items.size >= 2);
      restore();
      expect(await network.settle(held)).toBe("restored");
    });
  });
});

test("a client follows two restores in a row to fewer endpoints", () => {
  const cluster = new KnownCluster();
  const meet = (endpoint, id) =>
    cluster.checkResponse(new Response(null, { headers: { "x-balsa-cluster": id } }), endpoint);
  for (const endpoint of [A, B]) meet(endpoint, "old");
  meet(B, "first");
  expect(cluster.id).toBe("old");
  cluster.markUnreachable(A);
  meet(B, "second");
  expect(cluster.id).toBe("second");
});

test("a client adopts a recovered cluster at an endpoint that it has never used", () => {
  const from = (id) => ({ headers: new Headers({ "x-balsa-cluster": id }) });
  const old = "12".repeat(16);
  const recovered = nextGeneration(old, "3".repeat(12));
  const cluster = new KnownCluster();
  cluster.checkResponse(from(old), "a");
  expect(cluster.checkResponse(from(recovered), "b")).toContain(`but a to cluster ${old}`);
  cluster.markUnreachable("a");
  expect(cluster.checkResponse(from(recovered), "b")).toContain("now belongs to");
  expect([cluster.checkResponse(from(recovered), "b"), cluster.id]).toEqual([null, recovered]);
  expect(cluster.checkResponse(from(old), "a")).not.toBeNull();
});
