import { expect, mock, test } from "bun:test";
import { Transfers } from "../../../src/api/grpc/h2/transfers";

test("the progress of one transfer counts for the others, but a start does not", () => {
  const transfers = new Transfers();
  const [idle, ended, moving] = [mock(), mock(), mock()];
  for (const listener of [idle, ended, moving]) transfers.report(listener);
  transfers.delete(ended);
  expect(idle).toHaveBeenCalledTimes(1);
  transfers.report(moving);
  expect([idle.mock.calls.length, ended.mock.calls.length]).toEqual([2, 1]);
});
