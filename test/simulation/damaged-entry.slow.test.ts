/** The slow cases of `damaged-entry.test.ts`. */
import { test } from "bun:test";
import { damageWhileRunning } from "../checker/log-damage";
import { playScript } from "../checker/mutants/script";

test.each(["1", "2", "3"])("a follower that needs the entry catches up, seed %s", (seed) =>
  playScript(damageWhileRunning, seed, {}),
);
