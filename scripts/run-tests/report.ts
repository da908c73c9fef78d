/** Formats the results of a run. */
import type { Result } from "./result";

const SLOWEST_STEPS_MAX = 10;

/** Describes the result of one step in a line. */
export function formatResult({ failure, passed, seconds, skipped }: Result): string {
  const time = seconds === undefined ? "" : ` (${seconds} s)`;
  if (failure !== null) return `FAILED: ${failure}${time}`;
  return `ok: ${passed}${skipped === 0 ? "" : `, skipped: ${skipped}`}${time}`;
}

const section = (title: string, lines: readonly string[]): readonly string[] =>
  lines.length === 0 ? [] : ["", title, ...lines.map((line) => `  ${line}`)];

function listSlowest(results: readonly Result[]): readonly string[] {
  const timed = results.flatMap(({ name, seconds }) => (seconds ? [{ name, seconds }] : []));
  const totalSeconds = timed.reduce((sum, { seconds }) => sum + seconds, 0);
  const lines = timed
    .sort((a, b) => b.seconds - a.seconds)
    .slice(0, SLOWEST_STEPS_MAX)
    .map(({ name, seconds }) => `${`${seconds}`.padStart(5)} s  ${name}`);
  return section(`Slowest steps (all steps add up to ${totalSeconds} s):`, lines);
}

/** These are no failure, because the seeds of one run can miss a rare mark by chance. */
function findUnreachedMarks(results: readonly Result[]): readonly string[] {
  const [first = [], ...others] = results.flatMap(({ unreachedMarks }) =>
    unreachedMarks ? [unreachedMarks] : [],
  );
  return first.filter((mark) => others.every((marks) => marks.includes(mark)));
}

/** Lists the slowest steps, the gaps and the failures. The last line is `N passed, N failed`. */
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
    ...listSlowest(results),
    ...section("Coverage marks that no seed reached:", findUnreachedMarks(results)),
    ...section("Skipped tests:", skips),
    ...section("Failures:", [...failures, ...problems]),
    "",
    `${total("passed")} passed, ${failed} failed`,
  ];
  return { isPassed: failed === 0, text: lines.join("\n") };
}
