/** Selects the test files that may catch a mutant. */
import { importsOf } from "../../test/architecture/imports";
import type { Source } from "../../test/architecture/source";

/** A test file, its expected duration, and the mutated files that it loads. */
export interface TestFile {
  readonly path: string;
  readonly durationMs: number;
  readonly loads: readonly string[];
}

/** Tests of real processes, of the tools, and of source text or generated documents. */
const EXCLUDED = [
  /^test\/(cluster|kubernetes|scripts|bench)\//,
  /^test\/program\/process\/node-process\.slow\.test\.ts$/,
  /^test\/architecture/,
  /^test\/machines\/(chart\/readme|raft\/raft-chart)\.test\.ts$/,
  /^test\/simulation\/sweep\/mutants\b/,
  // These compare a trace with that of a child process, in which no mutant is enabled.
  /^test\/simulation\/(determinism|on-node)\.slow\.test\.ts$/,
];

/** Estimates the duration of a file that has no recorded one. */
const estimateMs = (path: string): number => (path.includes("/seeds") ? 60_000 : 500);

function importGraph(sources: readonly Source[]): Map<string, string[]> {
  const paths = new Set(sources.map(({ path }) => path));
  const resolve = (target: string | null): string[] =>
    [".ts", ".tsx", "/index.ts"].map((end) => `${target}${end}`).filter((path) => paths.has(path));
  return new Map(
    sources.map((source) => [
      source.path,
      importsOf(source)
        .filter(({ node }) => node.importKind !== "type" && node.exportKind !== "type")
        .flatMap(({ target }) => resolve(target)),
    ]),
  );
}

/** Returns the test files that load any of `mutatedPaths`, quickest first. */
export function testFilesOf(
  sources: readonly Source[],
  mutatedPaths: readonly string[],
  durationsMs: Readonly<Record<string, number>>,
): TestFile[] {
  const graph = importGraph(sources);
  return [...graph.keys()]
    .filter((path) => /\.test\.tsx?$/.test(path) && !EXCLUDED.some((rule) => rule.test(path)))
    .map((path) => {
      const loaded = new Set([path]);
      for (const file of loaded) for (const next of graph.get(file) ?? []) loaded.add(next);
      const loads = mutatedPaths.filter((mutated) => loaded.has(mutated));
      return { path, durationMs: durationsMs[path] ?? estimateMs(path), loads };
    })
    .filter(({ loads }) => loads.length > 0)
    .sort((a, b) => a.durationMs - b.durationMs);
}
