/**
 * Separates checks of speed from checks of correctness. CI and the release check run a test file
 * beside others, without its checks of speed. `npm run test:search` finds every test file that
 * imports this module, and runs it alone with them.
 */
import { isFullSize } from "./size";

/** Whether the machine is idle, so that a test may bound a latency or forbid an election. */
export const isTimed = process.env.TEST_TIMING === "1" || isFullSize;

/** Flags for a test of the default timeouts that also needs a stable leader on a busy machine. */
export const BUSY_MACHINE_FLAGS: readonly string[] = isTimed ? [] : ["--election-timeout", "2s"];
