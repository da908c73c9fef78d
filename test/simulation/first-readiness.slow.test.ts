/** When a restarted node is ready, while DNS caches still have its former address. */
import { expect, test } from "bun:test";
import { readinessScripts } from "../checker/mutants/addresses";
import { playScript } from "../checker/mutants/script";

test.each(Object.keys(readinessScripts))("a restarted node is ready in time: %s", (name) => {
  expect(() => playScript(readinessScripts[name], "1", {})).not.toThrow();
});
