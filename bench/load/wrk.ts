/** Drives HTTP with `wrk`, whose Lua script counts and reports. */
import { join } from "node:path";
import type { Load, LoadReport } from "./load";
import { type ProgramOutput, runToCompletion } from "./programs";

/** The request format. Each has its own Lua file. */
export type Dialect = "balsa" | "etcd";

/** The keys of a load and the position to start at. */
export interface KeySequence {
  /** The nine-byte prefix of every key. */
  readonly prefix: string;
  readonly order: "sequential" | "once" | "random";
  readonly from: number;
}

export interface WrkRun {
  readonly url: string;
  readonly dialect: Dialect;
  readonly load: Load;
  readonly sequence: KeySequence;
  readonly token?: string | undefined;
}

/** The results of `wrk`, and the next unused key number. */
export interface WrkReport extends LoadReport {
  readonly nextKey: number;
}

/** A request that takes longer counts as failed. */
const RESPONSE_TIMEOUT_S = 20;

/**
 * One thread limits the generator to one core, like `redis-benchmark`. It builds a request in a few
 * microseconds, which is faster than any peer can serve it.
 */
const THREADS = 1;

/** Builds the command line. */
export function wrkCommand({ url, dialect, load, sequence, token }: WrkRun): readonly string[] {
  const keys = load.keys.kind === "new" ? 0 : load.keys.count;
  return [
    ...["wrk", "-t", `${THREADS}`, "-c", `${load.connections}`, "-d", `${load.seconds}s`],
    ...["--timeout", `${RESPONSE_TIMEOUT_S}s`, "-s", join(import.meta.dir, "load.lua"), url, "--"],
    `dialect=${join(import.meta.dir, `${dialect}.lua`)}`,
    `prefix=${sequence.prefix}`,
    `sets=${load.setPercent}`,
    `value=${load.valueBytes}`,
    `keys=${keys}`,
    `order=${sequence.order}`,
    `from=${sequence.from}`,
    `stale=${load.isStale ? "yes" : "no"}`,
    ...(load.rampUpSeconds === undefined ? [] : [`lead=${load.rampUpSeconds}`]),
    ...(token === undefined ? [] : [`token=${token}`]),
  ];
}

/** Parses the Lua script's result line. Throws if there is none. */
export function readWrk({ output, cpuSeconds }: ProgramOutput): WrkReport {
  const [, text] = /^result (\{.*\})$/m.exec(output) ?? [];
  if (text === undefined) throw new Error(`wrk wrote no result: ${output}`);
  const report = JSON.parse(text);
  return {
    ...report,
    requests: report.requests - report.refused,
    clientCpuSeconds: cpuSeconds,
  };
}

export const driveWrk = async (run: WrkRun): Promise<WrkReport> =>
  readWrk(await runToCompletion(wrkCommand(run)));
