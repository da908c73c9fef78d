/**
 * How a client program is controlled. Its argument is a `ClientChoice`. Each line on stdin is a
 * load, and the report is a line on stdout. It stays alive so that its code remains optimized.
 */
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import type { Client } from "../../src/client";
import type { Metrics } from "../results";

export type ClientChoice = { readonly urls: readonly string[] } & (
  | { readonly library: "balsa"; readonly root: string }
  | { readonly library: "etcd3" | "etcd3, gathered" | "redis" }
);

export interface LoadReport {
  /** The operations that succeeded. */
  readonly operations: number;
  readonly errors: number;
  readonly metrics: Metrics;
}

/** Loads Balsa's client as the package ships it, and returns a function that creates clients. */
export async function loadBalsa(root: string, urls: readonly string[]): Promise<() => Client> {
  const { href } = pathToFileURL(`${root}/dist/client/index.js`);
  const balsa: typeof import("../../src/client") = await import(href);
  return () => balsa.createClient({ endpoints: [...urls] });
}

/** Starts measuring. The returned function reports the rate and this process's CPU time. */
export function startStopwatch(): (operations: number) => Metrics {
  const [startMs, cpuBefore] = [performance.now(), process.cpuUsage()];
  return (operations) => {
    const { system, user } = process.cpuUsage(cpuBefore);
    const seconds = (performance.now() - startMs) / 1_000;
    return { perSecond: operations / seconds, clientCpuUs: (system + user) / operations };
  };
}

export const readChoice = (): ClientChoice => JSON.parse(process.argv[2] ?? "");

/** Runs the loads on stdin, and exits when it closes. */
export async function serveLoads<Load>(run: (load: Load) => Promise<LoadReport>): Promise<never> {
  for await (const line of createInterface({ input: process.stdin })) {
    console.log(JSON.stringify(await run(JSON.parse(line))));
  }
  process.exit(0);
}
