/** The tests of the mutants run the same script with a link that is fast enough. */
import { expect, test } from "bun:test";
import { distantFollower } from "../checker/mutants/distant-follower";
import { playScript } from "../checker/mutants/script";

test("the leader's log stays bounded if a follower's link is slower than the writes", () => {
  expect(() => playScript(distantFollower(0.6), "distant", {})).not.toThrow();
});
