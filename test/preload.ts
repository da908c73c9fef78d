/**
 * Limits how long a quick test may sleep, and applies the same timeout to every test. Bun resets
 * the timeout to 5 s for each file and has no setting for it, so a plugin sets it for each file.
 */
import { setDefaultTimeout } from "bun:test";
import { plugin } from "bun";
import { limitSleep } from "./support/sleep-limit";
import { TEST_MS_MAX } from "./support/timeouts";

limitSleep();

plugin({
  name: "test-timeout",
  setup({ onLoad }) {
    onLoad({ filter: /\.test\.tsx?$/ }, async ({ path }) => {
      setDefaultTimeout(TEST_MS_MAX);
      return { contents: await Bun.file(path).text(), loader: path.endsWith("x") ? "tsx" : "ts" };
    });
  },
});
