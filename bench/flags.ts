/** The command line of `bun run bench`. */
import { parseArgs } from "node:util";

export interface BenchFlags {
  /** Scenarios by name; null for all. */
  readonly only: readonly string[] | null;
  readonly rounds: number;
  /** Duration of one measurement, or null for the default. */
  readonly seconds: number | null;
  /** A revision to compare with instead of running the scenarios, or null. */
  readonly against: string | null;
  /** Runs one short round as a smoke test. Its figures are not reliable. */
  readonly isQuick: boolean;
  /** The output file, or null for the file from which the README is generated. */
  readonly jsonFile: string | null;
  readonly isListing: boolean;
}

export const USAGE =
  "usage: npm run bench -- [--only NAME,NAME | --against COMMIT] [--rounds N] [--seconds N] " +
  "[--quick] [--json FILE] [--list]";

const ROUNDS_DEFAULT = 5;

/** Parses the flags. Throws on an unknown flag or scenario, or an invalid number. */
export function readFlags(words: readonly string[], known: readonly string[]): BenchFlags {
  const { values } = parseArgs({
    args: [...words],
    options: {
      only: { type: "string" },
      against: { type: "string" },
      rounds: { type: "string" },
      seconds: { type: "string" },
      quick: { type: "boolean", default: false },
      json: { type: "string" },
      list: { type: "boolean", default: false },
    },
  });
  const only = values.only?.split(",") ?? null;
  const unknown = only?.find((name) => !known.includes(name));
  if (unknown !== undefined) {
    throw new Error(`there is no scenario ${unknown}; there are ${known.join(", ")}`);
  }
  if (values.against !== undefined && only !== null) {
    throw new Error("--against cannot be combined with --only");
  }
  return {
    only,
    against: values.against ?? null,
    rounds: readCount("--rounds", values.rounds) ?? (values.quick ? 1 : ROUNDS_DEFAULT),
    seconds: readCount("--seconds", values.seconds),
    isQuick: values.quick,
    jsonFile: values.json ?? null,
    isListing: values.list,
  };
}

function readCount(flag: string, word: string | undefined): number | null {
  if (word === undefined) return null;
  const count = Number(word);
  if (!Number.isSafeInteger(count) || count < 1)
    throw new Error(`${flag} must be a positive integer`);
  return count;
}
