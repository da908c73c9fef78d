/** Performance targets relative to other products. */
import { KUBERNETES_LOADS } from "../load/kubernetes";
import { METRICS, type PeerName } from "../measurement";
import type { FigureKey } from "./figures";
import type { Target } from "./target";

/** A metric to compare. The peer is specified separately. */
export type Comparison = Omit<FigureKey, "peer">;

const set64: Comparison = { scenario: "set", variant: "64", metric: "ratePerSecond" };
const set256: Comparison = { scenario: "set", variant: "256", metric: "ratePerSecond" };
const singleClient: Comparison = { scenario: "set", variant: "1", metric: "p50Ms" };
const get64: Comparison = { scenario: "get", variant: "64", metric: "ratePerSecond" };
const tail256: Comparison = { scenario: "set", variant: "256", metric: "p99Ms" };
const grpc = { scenario: "grpc", metric: "ratePerSecond" } as const;
const puts: Comparison = { ...grpc, variant: "puts, 1,000 clients" };
const ranges: Comparison = { ...grpc, variant: "ranges, 1,000 clients" };
const lonePut: Comparison = { ...grpc, variant: "puts, 1 client", metric: "p50Ms" };

const onNode = (load: string): Comparison => ({
  scenario: "client",
  variant: `Node, ${load}`,
  metric: "ratePerSecond",
});
export const clientSets64 = onNode("sets, 64 callers");
export const clientGets64 = onNode("gets, 64 callers");
export const clientSets1 = onNode("sets, 1 caller");
export const clientGets1 = onNode("gets, 1 caller");
const large = { scenario: "large-requests", metric: "requestCpuMs" } as const;
const count: Comparison = { ...large, variant: "count" };
const page: Comparison = { ...large, variant: "page of 500, with count" };
const memory: Comparison = { ...large, variant: "none", metric: "bytesPerNode" };
const underKubernetes = KUBERNETES_LOADS.flatMap(({ name: variant }): [Comparison, string][] => [
  [{ scenario: "kubernetes", variant, metric: "meanMs" }, `Kubernetes create, ${variant}`],
  [{ scenario: "kubernetes", variant, metric: "eventMeanMs" }, `Kubernetes watch, ${variant}`],
]);
const jobs = { scenario: "queue", metric: "jobsPerSecond" } as const;
const oneSlot: Comparison = { ...jobs, variant: "1 worker, concurrency 1" };
const manySlots: Comparison = { ...jobs, variant: "1 worker, concurrency 16" };
const manyWorkers: Comparison = { ...jobs, variant: "16 workers" };

const titles = new Map([
  ...underKubernetes,
  [clientSets64, "a program's sets, 64 callers"],
  [clientGets64, "a program's gets, 64 callers"],
  [clientSets1, "a program's sets, 1 caller"],
  [clientGets1, "a program's gets, 1 caller"],
  [oneSlot, "jobs, 1 worker of concurrency 1"],
  [manySlots, "jobs, 1 worker of concurrency 16"],
  [manyWorkers, "jobs, 16 workers"],
  [count, "CPU for a count of 100,000 keys"],
  [page, "CPU for a page of 500 with count"],
  [memory, "memory for a million keys"],
  [set64, "set, 64 connections"],
  [set256, "set, 256 connections"],
  [singleClient, "single-client latency"],
  [get64, "linearizable get, 64 connections"],
  [tail256, "p99 of a set, 256 connections"],
  [puts, "put, 1,000 clients"],
  [ranges, "linearizable range, 1,000 clients"],
  [lonePut, "latency of one client's put"],
]);

/** Creates a target for the ratio of Balsa's value to the peer's. */
function comparedWith(
  { peer, title, isGoal }: { readonly peer: PeerName; title: string; isGoal: boolean },
  limits: readonly (readonly [comparison: Comparison, limit: number])[],
): readonly Target[] {
  return limits.map(([comparison, limit]) => ({
    claim: `${titles.get(comparison)}, against ${title}`,
    unit: "times",
    wanted: METRICS[comparison.metric].better === "more" ? "at least" : "at most",
    limit,
    isGoal,
    measured: (figures) => figures.ratio(comparison, { ...comparison, peer }),
    ofFloor: (figures) => figures.ratio({ ...comparison, peer: "floor" }, { ...comparison, peer }),
  }));
}

export const againstPeers: readonly Target[] = [
  ...comparedWith({ peer: "etcd", title: "`etcd3` on Node", isGoal: false }, [
    [clientSets64, 5],
    [clientGets64, 8],
    [clientSets1, 1.5],
    [clientGets1, 1.5],
  ]),
  ...comparedWith({ peer: "etcd", title: "etcd", isGoal: false }, [
    [count, 0.2],
    [page, 0.2],
    [memory, 1],
    ...underKubernetes.map(([comparison]) => [comparison, 1] as const),
  ]),
  ...comparedWith({ peer: "etcd", title: "etcd's JSON gateway", isGoal: false }, [
    [set64, 5],
    [set256, 5],
    [singleClient, 0.5],
    [get64, 8],
    [tail256, 0.3],
  ]),
  ...comparedWith({ peer: "etcd", title: "etcd by gRPC", isGoal: false }, [
    [puts, 2],
    [ranges, 2.5],
    [lonePut, 0.7],
  ]),
  ...comparedWith({ peer: "redis", title: "one Redis, fsync always", isGoal: true }, [
    [set64, 0.5],
    [set256, 0.4],
    [singleClient, 2.5],
    [get64, 0.6],
  ]),
  ...comparedWith({ peer: "redis", title: "BullMQ, fsync always", isGoal: true }, [
    [oneSlot, 0.4],
    [manySlots, 0.4],
    [manyWorkers, 0.3],
  ]),
];
