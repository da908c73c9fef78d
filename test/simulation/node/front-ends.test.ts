import { expect, test } from "bun:test";
import { simulate } from "../../../src/simulation";
import { runUntilSettled } from "../../../src/simulation/cluster/run-async";
import { createFrontEnds } from "../../../src/simulation/node/front-ends";

test("a write through the routes of a follower is visible through etcd's gateway", async () => {
  const sim = simulate({ seed: 1, nodes: 3 });
  const [follower] = sim.others(sim.leader());
  const errors = [];
  const { api, gateway } = createFrontEnds(follower, { onInternalError: (e) => errors.push(e) });
  const put = new Request("http://localhost/v1/kv/a", { method: "PUT", body: "one" });
  expect((await runUntilSettled(sim.cluster, api.handle(put))).ok).toBe(true);

  const body = JSON.stringify({ key: btoa("a") });
  const range = new Request("http://localhost/v3/kv/range", { method: "POST", body });
  const found = await runUntilSettled(sim.cluster, gateway.handle(range));
  expect((await found.json()).kvs).toMatchObject([{ value: btoa("one") }]);
  expect(errors).toEqual([]);
});
