/** A number without a unit gets a hint. */
import { expect, test } from "bun:test";
import { describeBadDuration } from "../../src/durations";

test.each(["0", "60"])("suggests a unit for %s", (text) => {
  expect(describeBadDuration(text)).toEndWith(`add a unit, as in ${text}s`);
});
