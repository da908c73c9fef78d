/** The command line of `npm run bench`. */
import { parseArgs } from "node:util";
import { PASSES, SCENARIO_NAMES, type ScenarioName } from "./results";

export interface BenchFlags {
  readonly scenarios: readonly ScenarioName[];
  /** A revision to compare with instead of the other products, or null. */
  readonly against: string | null;
  /** Also builds and measures the native binary. */
  readonly hasNative: boolean;
  readonly passes: number;
  /** Runs one short round without a warm-up, as a smoke test. Its figures are not reliable. */
  readonly isQuick: boolean;
  /** Saves the results there instead of publishing them. */
  readonly jsonFile: string | null;
  /** The size of the fleet, or null for the published size. */
  readonly instances: number | null;
}

export const USAGE =
  "usage: npm run bench -- [--only NAME,NAME] [--against COMMIT | --native] [--passes N] " +
  "[--quick] [--json FILE] [--instances N]";

function readScenario(word: string): ScenarioName {
  const name = SCENARIO_NAMES.find((known) => known === word);
  if (name !== undefined) return name;
  throw new Error(`there is no scenario ${word}; there are ${SCENARIO_NAMES.join(", ")}`);
}

/** Parses the flags. Throws on an unknown flag or scenario, or an invalid number. */
export function readFlags(words: readonly string[]): BenchFlags {
  const { values } = parseArgs({
    args: [...words],
    options: {
      only: { type: "string" },
      against: { type: "string" },
      native: { type: "boolean", default: false },
      passes: { type: "string" },
      quick: { type: "boolean", default: false },
      instances: { type: "string" },
      json: { type: "string" },
    },
  });
  const { against = null, json = null, native, only, quick } = values;
  if (native && against !== null) throw new Error("--native cannot be combined with --against");
  const passes = Number(values.passes ?? (quick ? 1 : PASSES));
  if (!Number.isSafeInteger(passes) || passes < 1) {
    throw new Error("--passes must be a positive integer");
  }
  const instances = values.instances === undefined ? null : Number(values.instances);
  if (
    instances !== null &&
    !(Number.isSafeInteger(instances) && instances > 0 && only === "fleet")
  ) {
    throw new Error("--instances must be a positive integer, and needs --only fleet");
  }
  const defaults = against === null ? SCENARIO_NAMES : ["calls"];
  const scenarios = [...new Set(only?.split(",") ?? defaults)].map(readScenario);
  return {
    scenarios,
    against,
    hasNative: native,
    passes,
    isQuick: quick,
    jsonFile: json,
    instances,
  };
}
