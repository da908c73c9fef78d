import { expect, test } from "bun:test";
import { effectNote } from "../../../../src/ui/dashboard/view/log";

test("adds a note to every log entry that had no effect", () => {
  expect(effectNote({ took_effect: true, reason: null })).toBeNull();
  expect(effectNote({ took_effect: false, reason: "precondition_failed" })).toBe(
    "condition failed",
  );
  expect(effectNote({ took_effect: null, reason: null })).toBe("effect unknown");
});
