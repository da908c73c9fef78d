/** Generates gRPC load with etcd's `benchmark` tool. */
import { type LoadReport, VALUE_BYTES } from "./load";
import { type ProgramOutput, runToCompletion } from "./programs";

export const PROGRAM = "benchmark";

/** A closed loop of clients that share connections. */
export interface GrpcLoad {
  readonly request: "put" | "range";
  readonly connections: number;
  readonly clients: number;
  /** The program takes a number of requests, not a duration. */
  readonly requests: number;
}

/** Puts cycle through this many keys. Ranges read `KEY`. */
const KEYS = 100_000;
const KEY = "k";

/** Builds the command line. Connections are distributed round-robin over `addresses`. */
export function benchmarkCommand(
  addresses: readonly string[],
  { clients, connections, request, requests }: GrpcLoad,
): readonly string[] {
  const puts = ["--sequential-keys", "--key-space-size", `${KEYS}`, "--val-size", `${VALUE_BYTES}`];
  return [
    ...[PROGRAM, "--endpoints", addresses.join(","), "--precise"],
    ...["--conns", `${connections}`, "--clients", `${clients}`],
    ...[request, "--total", `${requests}`, ...(request === "put" ? puts : [KEY])],
  ];
}

/** Parses the summary. Throws if there is none, as when no request succeeded. */
export function readBenchmark({ output, cpuSeconds }: ProgramOutput): LoadReport {
  const number = (form: RegExp) => {
    const value = Number(form.exec(output)?.[1] ?? Number.NaN);
    if (Number.isNaN(value)) throw new Error(`${PROGRAM} wrote no ${form.source}: ${output}`);
    return value;
  };
  const seconds = number(/Total:\s+(\S+) secs/);
  const [, errors = ""] = output.split("Error distribution:");
  const broken = [...errors.matchAll(/^\s+\[(\d+)\]/gm)].map(([, count]) => Number(count));
  return {
    seconds,
    requests: Math.round(number(/Requests\/sec:\s+(\S+)/) * seconds),
    refused: 0,
    broken: broken.reduce((sum, count) => sum + count, 0),
    p50Ms: 1_000 * number(/ 50% in (\S+) secs/),
    p99Ms: 1_000 * number(/ 99% in (\S+) secs/),
    p999Ms: null,
    clientCpuSeconds: cpuSeconds,
  };
}

export const driveGrpc = async (
  addresses: readonly string[],
  load: GrpcLoad,
): Promise<LoadReport> => readBenchmark(await runToCompletion(benchmarkCommand(addresses, load)));
