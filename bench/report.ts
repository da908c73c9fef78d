/**
 * `npm run bench:report -- FILE` publishes a saved complete run. Without a file, it regenerates
 * the pages from the published results. With `--check`, it only compares the run with the published
 * one, and exits with 1 if a headline ratio is outside its spread.
 */
import { exitOnHelp, exitWithUsage } from "../scripts/usage";
import { publish, RESULTS_FILE, writePages } from "./pages";
import { findFlaw, findObstacle, type Results } from "./results";
import { compareRuns } from "./tables";

const USAGE = "usage: npm run bench:report -- [[--check] FILE]";
const exitWithError: (reason: string) => never = (reason) => exitWithUsage(reason, USAGE);

async function readResults(path: string): Promise<Results> {
  const results = await Bun.file(path)
    .json()
    .catch((error: Error) => exitWithError(`cannot read ${path}: ${error.message}`));
  return Array.isArray(results?.samples) ? results : exitWithError(`${path} holds no results`);
}

exitOnHelp(USAGE);
const words = process.argv.slice(2);
const [path, ...others] = words.filter((word) => word !== "--check");
if (others.length > 0) exitWithError("too many arguments");
if (words.includes("--check")) {
  const second = await readResults(path ?? exitWithError("--check needs a file"));
  const flaw = findFlaw(second);
  if (flaw !== null) exitWithError(`cannot check ${path}: ${flaw}`);
  const { agrees, table } = compareRuns((await readResults(RESULTS_FILE)).samples, second.samples);
  console.log(table);
  process.exitCode = agrees ? 0 : 1;
} else if (path === undefined) {
  await writePages();
} else {
  const results = await readResults(path);
  const obstacle = findObstacle(results);
  if (obstacle !== null) exitWithError(`cannot publish ${path}: ${obstacle}`);
  await publish(results);
}
