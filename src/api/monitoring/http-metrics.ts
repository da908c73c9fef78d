/** Counts requests and their durations, and writes metrics as Prometheus text. */
import type { Metric } from "../../actors/node-handle";
import type { CertificateTerm } from "../../base/certificates";
import { headOf, renderMetric } from "../../observe/metric-text";
import type { RequestTallies, RequestTally } from "../../observe/requests";

/** Upper bounds of the histogram's buckets. **Units**: seconds. */
const BUCKETS = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

/** Other methods are counted together, because clients may invent any number of them. */
const METHODS = new Set(["GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS", "PATCH"]);

/** Requests of one method on one route. */
interface RouteCounts {
  /** `method="GET",route="/get/{key}"`. */
  readonly labels: string;
  readonly byStatus: Map<number, number>;
  /** Requests by duration: at most the bound of the same place, and more than the one before. */
  readonly buckets: number[];
  secondsTotal: number;
  count: number;
  /** Counts all reads or all writes together; null for other routes. */
  readonly tally: RequestTally | null;
}

export class HttpMetrics {
  /** By route, then by method. */
  private readonly byRoute = new Map<string, Map<string, RouteCounts>>();
  private readonly counts: RouteCounts[] = [];

  constructor(
    private readonly tallies: RequestTallies,
    private readonly certificates: readonly CertificateTerm[] = [],
  ) {}

  /** `route` is the pattern, not the path, so that the number of series stays bounded. */
  observe(method: string, route: string, answered: { status: number; seconds: number }): void {
    const counts = this.countsOf(METHODS.has(method) ? method : "other", route);
    const { status, seconds } = answered;
    counts.byStatus.set(status, (counts.byStatus.get(status) ?? 0) + 1);
    counts.count++;
    counts.tally?.observe(seconds, status >= 429);
    counts.secondsTotal += seconds;
    const bucket = BUCKETS.findIndex((bound) => seconds <= bound);
    if (bucket >= 0) counts.buckets[bucket] = (counts.buckets[bucket] ?? 0) + 1;
  }

  private countsOf(method: string, route: string): RouteCounts {
    const byMethod = this.byRoute.get(route) ?? new Map<string, RouteCounts>();
    const known = byMethod.get(method);
    if (known !== undefined) return known;
    const labels = `method="${method}",route="${route}"`;
    const tally = this.tallyOf(method, route);
    const buckets = BUCKETS.map(() => 0);
    const counts = { labels, byStatus: new Map(), buckets, secondsTotal: 0, count: 0, tally };
    this.byRoute.set(route, byMethod.set(method, counts));
    this.counts.push(counts);
    return counts;
  }

  private tallyOf(method: string, route: string): RequestTally | null {
    if (route === "/set") return this.tallies.writes;
    if (!/^\/(get|v1\/kv)(\/|$)/.test(route)) return null;
    return method === "GET" || method === "HEAD" ? this.tallies.reads : this.tallies.writes;
  }

  /** Writes the body of `/metrics`: the node's metrics, then those of requests. */
  render(node: readonly Metric[]): string {
    return [
      ...node.flatMap(renderMetric),
      ...renderMetric(expiryOf(this.certificates)),
      ...this.renderRequests(),
      ...this.renderDurations(),
      "",
    ].join("\n");
  }

  private renderRequests(): readonly string[] {
    const name = "balsa_http_requests_total";
    const head = headOf({ name, help: "Requests answered.", type: "counter" });
    const samples = this.counts.flatMap(({ labels, byStatus }) =>
      [...byStatus].map(([status, count]) => `${name}{${labels},status="${status}"} ${count}`),
    );
    return [...head, ...samples];
  }

  private renderDurations(): readonly string[] {
    const name = "balsa_http_request_duration_seconds";
    const help = "Time from a request's head to its answer.";
    const samples = this.counts.flatMap((counts) => {
      let upTo = 0;
      const buckets = BUCKETS.map((bound, at) => {
        upTo += counts.buckets[at] ?? 0;
        return `${name}_bucket{${counts.labels},le="${bound}"} ${upTo}`;
      });
      return [
        ...buckets,
        `${name}_bucket{${counts.labels},le="+Inf"} ${counts.count}`,
        `${name}_sum{${counts.labels}} ${counts.secondsTotal}`,
        `${name}_count{${counts.labels}} ${counts.count}`,
      ];
    });
    return [...headOf({ name, help, type: "histogram" }), ...samples];
  }
}

const expiryOf = (certificates: readonly CertificateTerm[]): Metric => ({
  name: "balsa_certificate_expiry_timestamp_seconds",
  help: "Earliest expiry of a port's certificate and its CAs, in seconds since the epoch",
  type: "gauge",
  samples: certificates.map(({ expiryMs, use }) => ({ labels: { use }, value: expiryMs / 1_000 })),
});
