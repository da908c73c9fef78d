/** The metrics of the REST API itself: responses by route and status, and its certificates. */

import type { CertificateStatus } from "../../../base/certificates";
import type { Metric } from "../../../base/metric";
import { RequestSeries, seriesMetrics } from "../../../observe/request-series";

/** Other methods are counted together, because clients may invent any number of them. */
const METHODS = new Set(["GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS", "PATCH"]);

export class HttpMetrics {
  /** By route, then by method. */
  private readonly byRoute = new Map<string, Map<string, RequestSeries>>();
  private readonly series: RequestSeries[] = [];

  constructor(private readonly certificates: readonly CertificateStatus[] = []) {}

  /** `route` is the pattern, not the path, so that the number of series stays bounded. */
  observe(method: string, route: string, status: number, seconds: number): void {
    this.seriesFor(METHODS.has(method) ? method : "other", route).observe(status, seconds);
  }

  metrics(): readonly Metric[] {
    return [
      certificateExpiry(this.certificates),
      ...seriesMetrics(this.series, {
        prefix: "balsa_http",
        resultLabel: "status",
        totalHelp:
          "HTTP responses, also to malformed or unauthenticated requests. A batch, or a group of " +
          "lines in a stream, counts once here, and once per operation in balsa_requests_total.",
        durationHelp: "Time from receiving a request's headers to its response.",
      }),
    ];
  }

  private seriesFor(method: string, route: string): RequestSeries {
    const byMethod = this.byRoute.get(route) ?? new Map<string, RequestSeries>();
    const known = byMethod.get(method);
    if (known !== undefined) return known;
    const series = new RequestSeries({ method, route });
    this.byRoute.set(route, byMethod.set(method, series));
    this.series.push(series);
    return series;
  }
}

const certificateExpiry = (certificates: readonly CertificateStatus[]): Metric => ({
  name: "balsa_certificate_expiry_timestamp_seconds",
  help: "With TLS: Unix time of the first expiry among the API or peer certificate and its CAs",
  type: "gauge",
  samples: certificates.map(({ expiryMs, use }) => ({ labels: { use }, value: expiryMs / 1_000 })),
});
