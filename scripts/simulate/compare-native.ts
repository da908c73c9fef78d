/** Runs the same seeds from source and as machine code, to detect errors of the compiler. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { compile } from "../compile";
import { FROM_SOURCE, runSeeds, type SeedRange, type SeedResults, SIMULATOR } from "./search";
import type { SeedResult } from "./worker";

/** Omits the detail of a violation, whose stack trace depends on the build. */
const fieldsOf = (result: SeedResult): Readonly<Record<string, unknown>> => ({
  ...result,
  violation: result.violation?.invariant ?? null,
});

function problemsOf(source?: SeedResult, native?: SeedResult): readonly string[] {
  if (source === undefined) return ["no result from source"];
  if (native === undefined) return ["no native result"];
  const differences = Object.keys(source).flatMap((name) => {
    const [expected, actual] = [source, native].map((one) => JSON.stringify(fieldsOf(one)[name]));
    return expected === actual ? [] : [`${name}: ${expected} from source, ${actual} native`];
  });
  if (differences.length > 0 || source.violation === null) return differences;
  return [`both violate ${source.violation.invariant}`];
}

/** Reports every seed that differs, lacks a result or violates an invariant. */
export function compareResults(
  { from, mutant, seeds }: SeedRange,
  source: SeedResults,
  native: SeedResults,
  executable: string,
): { readonly isPassed: boolean; readonly text: string } {
  const lines: string[] = [];
  let passed = 0;
  for (let seed = from; seed < from + seeds; seed++) {
    const resultIn = ({ results }: SeedResults) => results.find((one) => one.seed === seed);
    const problems = problemsOf(resultIn(source), resultIn(native));
    if (problems.length === 0) {
      passed++;
      continue;
    }
    const args = `--seed ${seed}${mutant ? ` --mutant ${mutant}` : ""}`;
    lines.push(
      ...problems.map((problem) => `seed ${seed}: ${problem}`),
      `  replay: diff <(npm run -s simulate -- ${args}) <(${executable} ${args})`,
    );
  }
  for (const [kind, { isComplete }] of Object.entries({ source, native })) {
    if (!isComplete) lines.push(`a ${kind} worker failed; see the errors above`);
  }
  const summary = `${passed} of ${seeds} seeds passed with equal traces, results and states`;
  return { isPassed: lines.length === 0, text: [...lines, summary].join("\n") };
}

/** Returns whether the comparison passed. Otherwise, it keeps the executable for replays. */
export async function compareNative(range: SeedRange): Promise<boolean> {
  const folder = mkdtempSync(join(tmpdir(), "balsa-simulator-"));
  const executable = join(folder, "simulate");
  console.log(`compiling ${executable}`);
  compile({ entry: SIMULATOR, outfile: executable, isNative: true });
  const native = await runSeeds([executable], range);
  const source = await runSeeds(FROM_SOURCE, range);
  const { isPassed, text } = compareResults(range, source, native, executable);
  console.log(text);
  if (isPassed) rmSync(folder, { recursive: true });
  return isPassed;
}
