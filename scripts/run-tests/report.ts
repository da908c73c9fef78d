/** Formats the results of a run. */
import type { Result } from "./result";

/** Describes the result of one step in a line. */
export function formatResult({ failure, passed, skipped }: Result): string {
  if (failure !== null) return `FAILED: ${failure}`;
  return skipped === 0 ? `ok: ${passed}` : `ok: ${passed}, skipped: ${skipped}`;
}

const section = (title: string, lines: readonly string[]): readonly string[] =>
  lines.length === 0 ? [] : ["", title, ...lines.map((line) => `  ${line}`)];

/** Lists the skips and failures. The last line is `N passed, N failed`. */
export function summarize(results: readonly Result[], unfinishedSteps: number) {
  const total = (count: "passed" | "failed") => results.reduce((sum, one) => sum + one[count], 0);
  const skips = results
    .filter(({ skipped }) => skipped > 0)
    .map(({ name, skipped, skipReasons }) => {
      return `${name} (${skipped}): ${skipReasons.join("; ") || "no reason was printed"}`;
    });
  const failures = results.flatMap(({ failure, name }) => (failure ? [`${name}: ${failure}`] : []));
  const problems: string[] = [];
  if (unfinishedSteps > 0) problems.push(`steps that did not finish: ${unfinishedSteps}`);
  else if (total("passed") + total("failed") === 0) problems.push("no test ran");
  const failed = total("failed") + problems.length;
  const lines = [
    ...section("Skipped tests:", skips),
    ...section("Failures:", [...failures, ...problems]),
    "",
    `${total("passed")} passed, ${failed} failed`,
  ];
  return { isPassed: failed === 0, text: lines.join("\n") };
}
