/** With raised limits, a job can be larger than the usual limit of a transaction's results. */
import { expect, test } from "bun:test";
import { LIST_BYTES_MAX } from "../../../src/model/limits";
import { startStage } from "./queue-stage";

test.each([-200, 1000])("a job of 4 MiB and %d bytes can be read, canceled and run", (extra) => {
  using stage = startStage({ txnOperationsMax: 128, requestBytesMax: 2 * LIST_BYTES_MAX });
  const { queue } = stage;
  const value = "x".repeat(LIST_BYTES_MAX + extra);
  for (const id of ["canceled", "run"]) stage.settle(queue.add(value, { id }));
  expect(stage.settle(queue.get("canceled")).value.length).toBe(value.length);
  expect(stage.settle(queue.cancel("canceled"))).toBe(true);
  const lengths: number[] = [];
  stage.settle(queue.work((job) => void lengths.push(job.value.length)));
  stage.until(() => lengths.length > 0);
  expect(lengths).toEqual([value.length]);
});
