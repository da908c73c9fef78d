/** Tests of the final log line after a fatal error. */
import { describe, expect, test } from "bun:test";
import { AssertionError, assert } from "../../../src/base/assert";
import { FatalError, StartupError } from "../../../src/model/errors";
import { describeFatalError } from "../../../src/program/process/exit";

const messages: readonly (readonly [what: string, message: string])[] = [
  ["a plain one", "the term never goes back"],
  ["none", ""],
  ["one with the word at", "look at this at once"],
  ["one that looks like a stack", "it failed\n    at nowhere (elsewhere.ts:1:1)"],
  ["one with a pattern's characters", "$& (.*)+ [at"],
  ["the name of the error", "Error"],
  ["a very long one", "at ".repeat(10_000)],
];

describe("the last line of a process", () => {
  for (const [what, message] of messages) {
    test(`is one line with the location, for ${what} as the message`, () => {
      for (const error of [new Error(message), new AssertionError(message)]) {
        const words = describeFatalError(error);
        expect(words).toMatch(/^(internal|assertion_failed): /);
        expect(words).toMatch(/, at [^,]*exit\.test\.ts:\d+:\d+\)?; next: keep [^;]*$/);
        expect(words).not.toContain("\n");
      }
    });
  }

  test("names the location of a failed assertion", () => {
    const fail = () => assert(false, "one is two");
    expect(fail).toThrow(AssertionError);
    try {
      fail();
    } catch (error) {
      expect(describeFatalError(error)).toMatch(/: one is two, at [^,]*exit\.test\.ts:\d+/);
    }
  });

  test("describes a thrown value that is not an Error", () => {
    expect(describeFatalError("a text")).toStartWith("internal: a text; next: ");
    expect(describeFatalError(undefined)).toStartWith("internal: undefined; next: ");
    expect(describeFatalError(Object.create(null))).toStartWith("internal: a value was thrown");
  });

  test("stays on one line for any file path", () => {
    const nextStep = "check the disk";
    const fatal = new FatalError("write_failed", "/a\nb/log: refused", { nextStep });
    expect(describeFatalError(fatal)).toBe("write_failed: /a b/log: refused; next: check the disk");
    expect(describeFatalError(new StartupError("bad_flag", "a\r\n\tb"))).toBe("bad_flag: a b");
  });
});
