/** A job whose due time has passed, on one simulated node. */
import { expect, test } from "bun:test";
import type { ActiveJob } from "../../../src/client";
import { startStage } from "./queue-stage";

test.each([-0.5, -60_000, -Infinity])("every call treats a delay of %p as 0", (delayMs) => {
  using stage = startStage();
  const { client, queue, settle, until } = stage;
  for (const id of ["e", "f"]) settle(queue.add(0, { id, delayMs: 3_600_000 }));
  settle(queue.add(0, { id: "a" }));
  settle(queue.add(0, { id: "b", delayMs }));
  settle(queue.addMany([{ value: 0, id: "c", delayMs }]));
  settle(client.transact((tx) => tx.queue("q").add(0, { id: "d", delayMs })));
  settle(queue.reschedule("e", { delayMs }));
  settle(client.transact((tx) => tx.queue("q").reschedule("f", { delayMs })));
  expect(settle(queue.counts())).toEqual({ ready: 6, delayed: 0, active: 0, dead: 0 });

  const runs: string[] = [];
  const postponedMs: number[] = [];
  const handler = (job: ActiveJob<unknown>) => {
    if (runs.push(job.id) === 1) job.postpone({ delayMs });
  };
  const onEvent = (event) => "postponedMs" in event && postponedMs.push(event.postponedMs);
  settle(queue.work(handler, { onEvent }));
  until(() => runs.length === 7);
  expect([runs.join(""), postponedMs]).toEqual(["abcdefa", [0]]);
});

test.each(["backoffMs", "maxBackoffMs"])("a negative %s is rejected", (option) => {
  using stage = startStage();
  const started = stage.queue.work(() => {}, { [option]: -1 });
  expect(() => stage.settle(started)).toThrow(`${option} must be`);
});
