/** Empty nodes with evidence of a cluster wait for its volumes, and keep to a pinned ID. */
import { expect, test } from "bun:test";
import { clusterId } from "../../../src/model/types";
import { pinnedTo, playLostVolumes } from "../../checker/lost-volumes";
import { founded } from "./stage";

test("nodes wait for late volumes and lose nothing", () => {
  expect(() => playLostVolumes("1")).not.toThrow();
});

test("a node that is pinned to another cluster neither uses its data nor joins", () => {
  const { c, stage, three } = founded("1");
  const own = c.running?.identity.clusterId ?? expect.unreachable();
  c.foundingRules = pinnedTo(clusterId("f".repeat(32)));
  stage.expectWrongPin(c);
  stage.kill(c);
  stage.boot(c);
  stage.run(100);
  expect(c.end).toMatchObject({ kind: "stopped", reason: { code: "wrong_cluster" } });
  c.wipe();
  stage.boot(c);
  stage.run(2_000);
  expect([c.running, stage.hasLogged(c, "which --cluster-id requires")]).toEqual([null, true]);
  c.foundingRules = pinnedTo(own);
  stage.kill(c);
  stage.boot(c);
  stage.settle(three);
});
