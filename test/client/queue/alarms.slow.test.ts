/** Workers while the NOSPACE alarm refuses their claims. */
import { expect, test } from "bun:test";
import { proposed } from "../../support/awaited";
import { startStage } from "./queue-stage";

const forever = () => new Promise(() => {});

function raiseAlarm(stage) {
  const command = { op: "alarm", alarm: { kind: "noSpace", member: 1 }, isActive: true };
  stage.settle(proposed(stage.cluster.first, { ...command, idempotencyKey: null }));
}

test("a waiting worker writes few entries for orphans that an alarm keeps", () => {
  using stage = startStage();
  stage.add(1);
  const dying = stage.spawn();
  stage.settle(dying.queue.work(forever));
  stage.cluster.run(100);
  stage.settle(stage.spawn().queue.work(forever, { onEvent() {} }));
  const { running } = stage.cluster.first;
  raiseAlarm(stage);
  const { items } = stage.settle(stage.client.page({ prefix: "q/active/" }));
  stage.settle(stage.client.delete(`q/workers/${items[0].key.split("/")[2]}`));
  const before = running.projection.appliedIndex;
  stage.cluster.run(10_000);
  expect(running.projection.appliedIndex - before).toBeLessThan(50);
});

test("a cancel aborts its handler while an alarm refuses claims", () => {
  using stage = startStage();
  stage.settle(stage.queue.add(1, { id: "a" }));
  stage.settle(stage.queue.add(2, { id: "b", delayMs: 1_000 }));
  let running = null;
  const handler = (_, signal) => {
    running = signal;
    return forever();
  };
  stage.settle(stage.spawn().queue.work(handler, { concurrency: 2, onEvent() {} }));
  stage.cluster.run(100);
  raiseAlarm(stage);
  stage.cluster.run(2_000);
  expect(stage.settle(stage.queue.cancel("a"))).toBe(true);
  stage.cluster.run(30_000);
  expect(running.aborted).toBe(true);
});
