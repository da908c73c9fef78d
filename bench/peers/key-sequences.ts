/** Key sequences for loads. New keys are unique across loads and runs. */
import type { Load } from "../load/load";
import type { KeySequence } from "../load/wrk";

/** Key prefixes have nine bytes, so that they encode to base64 without padding. */
const PRESENT_PREFIX = "present00";

/** Unique unless two runs start in the same second. */
const runPrefix = Math.floor(Date.now() / 1_000)
  .toString(36)
  .padStart(6, "0");
let loads = 0;

const newPrefix = () => runPrefix + (loads++).toString(36).padStart(3, "0");

export const createKeySequence = ({ keys }: Load): KeySequence =>
  keys.kind === "new"
    ? { prefix: newPrefix(), order: "sequential", from: 0 }
    : { prefix: PRESENT_PREFIX, order: "random", from: 0 };

/** Returns the sequence that sets each preloaded key once, starting at `from`. */
export const preloadSequence = (from: number): KeySequence => ({
  prefix: PRESENT_PREFIX,
  order: "once",
  from,
});

/** Returns the preloaded key with number `at`. */
export const presentKey = (at: number) => `${PRESENT_PREFIX}${String(at).padStart(9, "0")}`;
