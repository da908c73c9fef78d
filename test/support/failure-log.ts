import { afterAll, beforeAll, spyOn } from "bun:test";
import { FailureLog } from "../../src/client/calls/failure-log";

/** For a test file whose jobs or mirrors fail on purpose, without `onEvent`. */
export function silenceFailureLog(): void {
  let restore = () => {};
  beforeAll(() => {
    const spy = spyOn(FailureLog.prototype, "record").mockImplementation(() => {});
    restore = () => spy.mockRestore();
  });
  afterAll(() => restore());
}
