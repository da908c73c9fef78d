/** Counts the calls of gRPC and the gateway under the names that gRPC servers in Go use. */

import { Histogram, histogram } from "../../base/histogram";
import { counter, type Labels, type Metric } from "../../base/metric";
import { type Admit, GrpcError, STATUS, type Traffic } from "../grpc/calls";
import { METHODS, type MethodPath } from "./protocol/methods";

/** The names of the statuses by code, as Go spells them: `NOT_FOUND` is `NotFound`. */
const CODE_NAMES: readonly string[] = Object.keys(STATUS).map((name) => {
  if (name === "OK") return name;
  if (name === "CANCELLED") return "Canceled";
  return name.toLowerCase().replace(/(?:^|_)(.)/g, (_, letter: string) => letter.toUpperCase());
});

/** Failures that alerts look for. They start at 0, because `rate` ignores a series' first value. */
const PRESET_CODES: readonly number[] = [STATUS.OK, STATUS.UNAVAILABLE, STATUS.DEADLINE_EXCEEDED];

/** The streaming methods whose client sends a single request. */
const SERVER_STREAMS = /(Election\/Observe|Maintenance\/Snapshot|Health\/Watch|KV\/RangeStream)$/;

/** The calls of one method. */
export class MethodCounts {
  started = 0;
  /** By status code. */
  readonly handled = new Float64Array(CODE_NAMES.length);
  readonly durations = new Histogram();

  constructor(readonly labels: Labels) {}

  finish(code: number, elapsedMs: number): void {
    this.handled[code] = (this.handled[code] ?? 0) + 1;
    this.durations.observe(elapsedMs / 1_000);
  }
}

export class CallMetrics {
  readonly traffic: Traffic = { receivedBytes: 0, sentBytes: 0 };
  readonly #methods = new Map<MethodPath, MethodCounts>();

  of(path: MethodPath): MethodCounts {
    return this.#methods.getOrInsertComputed(path, () => new MethodCounts(labelsOf(path)));
  }

  /** Counts a call that is refused before it reaches its handler. Returns `admission`. */
  countRefusal(path: MethodPath, admission: ReturnType<Admit>): ReturnType<Admit> {
    admission?.catch((error: unknown) => {
      const counts = this.of(path);
      counts.started++;
      counts.finish(error instanceof GrpcError ? error.code : STATUS.UNKNOWN, 0);
    });
    return admission;
  }

  metrics(): readonly Metric[] {
    const methods = [...this.#methods.values()];
    const started = methods.map(({ labels, started }) => ({ labels, value: started }));
    const handled = methods.flatMap(({ handled, labels }) =>
      CODE_NAMES.map((grpc_code, code) => ({
        labels: { grpc_code, ...labels },
        value: handled[code] ?? 0,
      })).filter(({ value }, code) => value > 0 || PRESET_CODES.includes(code)),
    );
    const durations = methods
      .filter(({ started }) => started > 0)
      .flatMap(({ durations, labels }) => durations.samples(labels));
    const { receivedBytes, sentBytes } = this.traffic;
    return [
      counter(
        "grpc_server_started_total",
        "Calls of gRPC and the gateway that were started",
        started,
      ),
      counter("grpc_server_handled_total", "Calls completed, by status", handled),
      histogram("grpc_server_handling_seconds", "Duration of calls", durations),
      counter(
        "etcd_network_client_grpc_received_bytes_total",
        "gRPC request bytes, without the gateway",
        receivedBytes,
      ),
      counter(
        "etcd_network_client_grpc_sent_bytes_total",
        "gRPC response bytes, without the gateway",
        sentBytes,
      ),
    ];
  }
}

function labelsOf(path: MethodPath): Labels {
  const [, grpc_service = "", grpc_method = ""] = path.split("/");
  const streamType = SERVER_STREAMS.test(path) ? "server_stream" : "bidi_stream";
  const grpc_type = METHODS[path].kind === "unary" ? "unary" : streamType;
  return { grpc_method, grpc_service, grpc_type };
}
