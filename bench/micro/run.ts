/**
 * Runs every benchmark in this process and prints one JSON line for each, with its name and either
 * its time per operation or its error. `main.ts` starts a new process for each run.
 */
import { join } from "node:path";
import { Bench } from "tinybench";
import type { MicroBenchmark } from "./micro-benchmark";

/** The result of one benchmark. */
export type MicroResult =
  | { readonly name: string; readonly nanoseconds: number }
  | { readonly name: string; readonly failure: string };

const SUITES = join(import.meta.dir, "suites");
const NANOSECONDS_PER_MS = 1e6;
/** Untimed warm-up for the JIT compiler. */
const WARM_UP_MS = 300;
const ITERATIONS_MIN = 5;

async function time(benchmark: MicroBenchmark, timeMs: number): Promise<MicroResult> {
  const { name, operations } = benchmark;
  const bench = new Bench({
    time: timeMs,
    iterations: ITERATIONS_MIN,
    warmupTime: WARM_UP_MS,
    warmupIterations: ITERATIONS_MIN,
    throws: true,
  });
  let run: () => void | Promise<void> = () => {};
  bench.add(name, () => run(), {
    async: benchmark.isAsync ?? false,
    beforeEach: () => {
      run = benchmark.prepare();
    },
  });
  const [task] = await bench.run();
  if (task?.result.state !== "completed") {
    throw new Error(`the benchmark finished in state ${task?.result.state}`);
  }
  return { name, nanoseconds: (task.result.latency.p50 * NANOSECONDS_PER_MS) / operations };
}

const errorMessage = (error: unknown) =>
  (error instanceof Error ? error.message : String(error)).replaceAll(`${process.cwd()}/`, "");

/** Times a suite. If it fails to load, the error is its only result. */
async function timeSuite(
  file: string,
  { only, timeMs }: { readonly only: string; readonly timeMs: number },
): Promise<readonly MicroResult[]> {
  const results: MicroResult[] = [];
  let name = `suite ${file}`;
  try {
    const module: { readonly default: readonly MicroBenchmark[] } = await import(
      join(SUITES, file)
    );
    for (const benchmark of module.default) {
      name = benchmark.name;
      if (name.includes(only)) results.push(await time(benchmark, timeMs));
    }
  } catch (error) {
    results.push({ name, failure: errorMessage(error) });
  }
  return results;
}

if (import.meta.main) {
  const [timeMs = "500", only = ""] = process.argv.slice(2);
  for (const file of [...new Bun.Glob("*.ts").scanSync({ cwd: SUITES })].sort()) {
    for (const result of await timeSuite(file, { only, timeMs: Number(timeMs) })) {
      console.log(JSON.stringify(result));
    }
  }
}
