import { expect, test } from "bun:test";
import { truncate } from "../../src/base/wording";

test("truncates text to the given length", () => {
  expect([truncate("balsa", 5), truncate("balsam", 5)]).toEqual(["balsa", "bals…"]);
});

test("truncating within a surrogate pair leaves well-formed text", () => {
  expect(truncate("a😀bc", 3).isWellFormed()).toBe(true);
});
