/** More clients than can be served. */
import type { Lab } from "../lab";
import { type Load, setsOfNewKeys } from "../load/load";
import type { HttpCluster } from "../peers/http-cluster";
import { runInterleaved } from "../rounds";
import { medianColumns, reportToMetrics, type Scenario } from "../scenario";
import { quantile } from "../statistics";

const name = "overload";
/** The first load finds the peak. Only the last exceeds a node's 8,192 writes in flight. */
const CONNECTIONS = [1_000, 5_000, 12_000];
/** Loads run longer than usual, because opening this many connections takes time. */
const TIMES_LONGER = 3;
/** Number of probe clients, whose timeout is shorter than the node's queueing limit. */
const PROBES = 4;
const PROBE_TIMEOUT_MS = 100;

/** Returns a set's HTTP status, or null without a response. The load generator counts those. */
async function fetchSetStatus(url: string): Promise<number | null> {
  const body = JSON.stringify({ key: "probe", value: "x" });
  try {
    const response = await fetch(`${url}/set?timeout=${PROBE_TIMEOUT_MS}ms`, {
      method: "POST",
      body,
    });
    await response.text();
    return response.status;
  } catch {
    return null;
  }
}

/** Sends sequential sets until `isOver`. Returns the latencies of the rejected ones, in ms. */
async function probe(url: string, isOver: () => boolean): Promise<readonly number[]> {
  const refusals: number[] = [];
  while (!isOver()) {
    const startMs = performance.now();
    const status = await fetchSetStatus(url);
    if (status === 429) refusals.push(performance.now() - startMs);
  }
  return refusals;
}

async function overload(cluster: HttpCluster, load: Load) {
  const { url } = await cluster.leader();
  const term = await cluster.term();
  let isOver = false;
  const probes = Array.from({ length: PROBES }, () => probe(url, () => isOver));
  const report = await cluster.drive(load).finally(() => {
    isOver = true;
  });
  const refusals = (await Promise.all(probes)).flat();
  return { report, refusals, elections: (await cluster.term()) - term };
}

async function measure(lab: Lab, cluster: HttpCluster, { connections, round }: Turn) {
  const seconds = lab.settings.seconds * TIMES_LONGER;
  const load = { ...setsOfNewKeys, connections, seconds };
  const { elections, refusals, report } = await lab.undisturbed(() => overload(cluster, load));
  const { broken, refused, requests } = report;
  if (broken > 0) lab.reportFailure(`${name} ${connections}: ${broken} requests were not answered`);
  if (requests === 0) lab.reportFailure(`${name} ${connections}: nothing succeeded`);
  const metrics = {
    ...reportToMetrics(report, cluster),
    offeredPerSecond: (requests + refused) / report.seconds,
    refusedPerSecond: refused / report.seconds,
    ...(refusals.length > 0 && {
      refusalP50Ms: quantile(refusals, 0.5),
      refusalP99Ms: quantile(refusals, 0.99),
    }),
    elections,
    errors: broken,
  };
  const variant = connections.toLocaleString("en-US");
  lab.record({ scenario: name, variant, peer: "balsa", round, metrics });
}

interface Turn {
  readonly connections: number;
  readonly round: number;
}

const scenario: Scenario = {
  name,
  order: 110,
  title: "Overload",
  about:
    "Far more clients send sets than the few hundred needed for peak throughput. Each sends its " +
    "next request immediately and ignores `Retry-After`, so only the shared machine limits the " +
    "offered load. A node at capacity queues a write for up to 0.8 s and then rejects it, but " +
    `most queued writes are admitted in time. Rejection latency is measured by ${PROBES} ` +
    `clients with a timeout of ${PROBE_TIMEOUT_MS} ms.`,
  axis: "connections",
  columns: medianColumns(
    "ratePerSecond",
    "offeredPerSecond",
    "refusedPerSecond",
    "refusalP50Ms",
    "refusalP99Ms",
    "p99Ms",
    "elections",
  ),
  plots: [{ kind: "bars", metric: "ratePerSecond" }],
  run: (lab) =>
    lab.withCluster("balsa", {}, async (cluster) => {
      const { rounds, warmUpSeconds } = lab.settings;
      await lab.drive(cluster, { ...setsOfNewKeys, seconds: warmUpSeconds }, `${name} warm-up`);
      const turns = { rounds, variants: CONNECTIONS, systems: [cluster] };
      await runInterleaved(turns, ({ round, variant: connections }) =>
        measure(lab, cluster, { connections, round }),
      );
    }),
};
export default scenario;
