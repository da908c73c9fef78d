/** The cost of TLS and authentication. */
import type { Lab } from "../lab";
import { setsOfNewKeys } from "../load/load";
import type { HttpCluster } from "../peers/http-cluster";
import { WRK } from "../preflight";
import { runInterleaved } from "../rounds";
import { medianColumns, reportToMetrics, type Scenario, warmUpLoad } from "../scenario";

/** Uses a fixed key set, so that the faster cluster does not end up with more keys. */
const SETS = warmUpLoad(setsOfNewKeys);
/**
 * Load duration as a multiple of the usual one. The first part is for connecting: a busy node needs
 * over a second for 256 handshakes, during which `wrk` spins on a core.
 */
const LENGTH = 4;

async function measure(lab: Lab, systems: readonly HttpCluster[]): Promise<void> {
  const { rounds, seconds, warmUpSeconds } = lab.settings;
  const [plain] = systems;
  for (const cluster of systems) {
    await lab.drive(cluster, { ...SETS, seconds: warmUpSeconds }, "secured warm-up");
  }
  await runInterleaved({ rounds, variants: [1, 64, 256], systems }, async (turn) => {
    const { system: cluster, round, variant: connections } = turn;
    const variant = `${connections}, ${cluster === plain ? "plain" : "secured"}`;
    const load = { ...SETS, connections, seconds: LENGTH * seconds, rampUpSeconds: seconds };
    const report = await lab.drive(cluster, load, variant);
    if (report.steadyPerSecond === undefined) throw new Error(`${variant}: nothing was counted`);
    const metrics = {
      ...reportToMetrics(report, cluster),
      ratePerSecond: report.steadyPerSecond,
      withConnectingPerSecond: report.requests / report.seconds,
    };
    lab.record({ scenario: "secured", variant, peer: "balsa", round, metrics });
  });
}

const scenario: Scenario = {
  name: "secured",
  order: 67,
  title: "TLS and tokens",
  about:
    "Clients set random keys out of 100,000 over persistent connections, alternating between " +
    "two clusters. The secured cluster uses TLS for clients and peers, and checks a token on " +
    "every request. The load generator encrypts on the same cores. Requests per second exclude " +
    "the first quarter of each run, when clients connect. The other columns cover the whole " +
    "run, including handshakes.",
  axis: "connections",
  columns: medianColumns(
    "ratePerSecond",
    "withConnectingPerSecond",
    "p50Ms",
    "p99Ms",
    "cpuMsPerThousand",
    "clientCpuShare",
  ),
  plots: [{ kind: "bars", metric: "ratePerSecond" }],
  requirements: WRK,
  run: (lab) =>
    lab.withClusters("balsa", [{}, { isSecured: true }], (clusters) => measure(lab, clusters)),
};
export default scenario;
