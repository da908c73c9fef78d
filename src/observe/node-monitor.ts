/**
 * The entry point for a node's observability: state transitions, live statistics and `why`. The
 * node depends only on the `MachineWatch` interface.
 */

import type { Transport } from "../actors/links/transport";
import type { Clock } from "../actors/runtime/clock";
import type { Logger } from "../actors/runtime/logger";
import type { MachineWatch } from "../actors/runtime/machine-watch";
import type { Diagnostics } from "../actors/status/diagnostics";
import type { CertificateStatus } from "../base/certificates";
import { histogram } from "../base/histogram";
import type { HungDependency } from "../base/hung-dependency";
import type { Metric } from "../base/metric";
import { charts } from "../machines/chart/charts";
import { type ChartDefinition, defineChart } from "../machines/chart/definition";
import { drawChart } from "../machines/chart/markdown";
import { notFound } from "../model/errors";
import type { ShownBudget } from "../model/usage";
import type { FileSystem, Identity, Recovered } from "../store/ports";
import { DeletedFiles } from "./deleted-files";
import { summarizeRecovery } from "./describers/recovery";
import { Journal } from "./journal";
import { LiveSampler } from "./live";
import { LoadHistory } from "./load-history";
import type { JsonFields } from "./machine-tracker";
import { MessageCounts } from "./message-counts";
import { type ExitEvent, Recorder } from "./recorder";
import { RequestMetrics } from "./requests";
import { SelfReplacements } from "./self-replacements";
import { explainSetAside } from "./set-aside-files";
import { StallDetector } from "./stall-detector";
import { RecentTransitions, TransitionCursor, type TransitionFilter } from "./transitions";
import { type Subscription, Watchers } from "./watchers";
import type { HealthInputs, ProgressInputs } from "./why/evidence";
import { describeExposure, type Reachability } from "./why/exposure";
import { explain, type HealthReport } from "./why/why";

/** A flag of the node. */
export interface Setting {
  readonly name: string;
  /** Null if it is a secret. A default can be a description, such as `none`. */
  readonly value: string | null;
  readonly isDefault: boolean;
}

export interface NodeMonitorOptions {
  /** The version and the flags of the program. Absent in a simulated node. */
  readonly program?: { readonly version: string; readonly settings: readonly Setting[] };
  /** Absent if the node has no client ports. */
  readonly reach?: Reachability;
  readonly identity: Identity;
  readonly recovered: Recovered;
  /** The data directory for the journal, or null to disable the journal. */
  readonly files: FileSystem | null;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The certificates that the node presents, if any. */
  readonly certificates?: readonly CertificateStatus[];
  readonly hungDependencies?: () => readonly HungDependency[];
  /** Returns the node's diagnostics. It is a callback because the node is created later. */
  diagnostics(): Diagnostics;
}

/** A statechart's definition and its Mermaid diagram. */
export interface RenderedChart extends ChartDefinition {
  readonly chart: string;
  readonly mermaid: string;
}

export class NodeMonitor {
  /** Receives the steps of the node's state machines. */
  readonly watch: MachineWatch;
  /** Counts client requests. */
  readonly requests = new RequestMetrics();
  readonly #options: NodeMonitorOptions;
  readonly #recent = new RecentTransitions();
  readonly #recorder: Recorder;
  readonly #journal: Journal | null;
  readonly #counts = new MessageCounts();
  readonly #watchers: Watchers;
  readonly #stallDetector: StallDetector;
  readonly #live: LiveSampler;
  readonly #load: LoadHistory;
  readonly #replacements: SelfReplacements;
  readonly #deletedFiles: DeletedFiles;
  /** Public because the metrics report their expiry. */
  readonly certificates: readonly CertificateStatus[];
  #hasEnded = false;

  constructor(options: NodeMonitorOptions) {
    this.#options = options;
    this.certificates = options.certificates ?? [];
    const { clock, files, identity, diagnostics: getDiagnostics, recovered } = options;
    this.#replacements = new SelfReplacements(files, clock);
    this.#deletedFiles = new DeletedFiles(files, clock, options.logger);
    this.#watchers = new Watchers(clock);
    const journal = files && new Journal({ ...options, files });
    this.#journal = journal;
    const found = journal?.takeLoaded() ?? [];
    for (const transition of found) this.#recent.add(transition);
    this.#load = new LoadHistory(clock, this.requests);
    this.#recorder = new Recorder({
      node: identity.nodeId,
      recovery: summarizeRecovery(identity, recovered, found),
      recent: this.#recent,
      clock,
      timings: this.#load,
      onTransition: (transition) => {
        const { event, from, index, machine, reason, term, to } = transition;
        const what = `${machine}: ${from ?? "new"} → ${to ?? "gone"}`;
        options.logger("debug", what, { term, index, event, reason });
        journal?.add(transition);
        this.#watchers.scheduleNotify();
      },
    });
    this.watch = this.#recorder;
    this.#stallDetector = new StallDetector({
      clock,
      diagnostics: getDiagnostics,
      onSample: (diagnostics, anomaly) => {
        const spaceRejections = this.requests.writes.failedWith("out_of_space");
        const inputs = { ...this.#progress(diagnostics), certificates: this.certificates };
        this.#recorder.sample({ ...inputs, spaceRejections }, anomaly);
        this.#load.sample(diagnostics.context.commitIndex);
        journal?.sample(diagnostics.context.commitIndex, (ms) => this.#recorder.signOfLife(ms));
      },
    });
    this.#live = new LiveSampler({
      clock,
      diagnostics: getDiagnostics,
      counts: this.#counts,
      recent: this.#recent,
      recorder: this.#recorder,
      requests: this.requests,
      trouble: () => {
        const { ok, summary } = explain(this.#evidence());
        return ok ? null : summary;
      },
      onFrame: () => this.#watchers.scheduleNotify(),
    });
  }

  /** Wraps the peer transport so that its messages are counted. */
  wrapTransport(transport: Transport): Transport {
    return this.#counts.wrapTransport(transport);
  }

  /** Starts sampling. Call it once the node exists. */
  start(): void {
    this.#stallDetector.start();
    this.#deletedFiles.start();
  }

  /** Closes all streams, so that the client ports can drain while the node still runs. */
  closeStreams(): void {
    this.#watchers.end();
  }

  /** Records why the node stopped, then closes all streams and the journal. Idempotent. */
  end(event: ExitEvent, reason: string): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#stallDetector.stop();
    this.#deletedFiles.stop();
    this.#recorder.end(event, reason);
    this.#watchers.end();
    this.#journal?.close();
  }

  /** Returns the state of every running machine and the range of retained transitions. */
  inspect(): JsonFields {
    const { clock, identity } = this.#options;
    const { firstSeq, lastSeq } = this.#recent;
    return {
      node: identity.nodeId,
      monotonic_ms: Math.round(clock.nowMs()),
      wall_ms: clock.wallMs(),
      first_seq: firstSeq,
      last_seq: lastSeq,
      machines: this.#recorder.describe(),
    };
  }

  /** Returns up to `limit` matching transitions. Throws `compacted` if `from` is too old. */
  transitions(filter: TransitionFilter, limit: number) {
    const { firstSeq, lastSeq } = this.#recent;
    return { ...this.#recent.read(filter, limit), firstSeq, lastSeq };
  }

  /** Resumes after `lastSeenSeq` if it is given. **Errors**: `compacted`. */
  followTransitions(
    filter: TransitionFilter,
    lastSeenSeq: number | null,
    onAvailable: () => void,
  ): Subscription {
    const from = lastSeenSeq === null ? filter.from : null;
    const cursor = new TransitionCursor(this.#recent, { ...filter, from });
    if (lastSeenSeq !== null) cursor.resumeAfter(lastSeenSeq);
    return this.#watchers.add(() => cursor, onAvailable);
  }

  /** The metrics of peer traffic and of the event loop. */
  metrics(): readonly Metric[] {
    const delays = this.#stallDetector.loopDelays.samples();
    return [
      ...this.#counts.metrics(this.#options.diagnostics().peers.map(({ id }) => id)),
      histogram(
        "balsa_event_loop_delay_seconds",
        "How late a timer fires, sampled twice per second",
        delays,
      ),
      this.#replacements.metric(),
      this.#deletedFiles.metric(),
    ];
  }

  live(): JsonFields {
    return this.#live.now();
  }

  /** Returns the last hour of load and the last slow requests. */
  load(): JsonFields {
    const { context, id } = this.#options.diagnostics();
    return { node: id, ...this.#load.describe(context.commitIndex) };
  }

  settings() {
    const { identity, program } = this.#options;
    return { node: identity.nodeId, version: null, settings: [], ...program };
  }

  followLive(onAvailable: () => void): Subscription {
    return this.#watchers.add(() => this.#live.follow(), onAvailable);
  }

  /** Finds a chart by chart name, machine name or machine kind. **Errors**: `not_found`. */
  chart(name: string): RenderedChart {
    const kind = name.split("/", 1)[0] ?? name;
    const chart = kind === "link" ? "connection" : kind;
    const machine = Object.hasOwn(charts, chart) ? charts[chart] : undefined;
    if (machine === undefined) {
      throw notFound(`no chart is named ${name}; choose one of ${Object.keys(charts).join(", ")}`);
    }
    return { chart, ...defineChart(machine), mermaid: drawChart(machine) };
  }

  why(
    shownBudgets: readonly ShownBudget[] = [],
  ): { readonly why: HealthReport } & Pick<Diagnostics, "id" | "nowMs" | "wallMs"> {
    const setAside = explainSetAside(this.#options.files);
    const evidence = { ...this.#evidence(), setAside, shownBudgets };
    const { id, nowMs, wallMs } = evidence.diagnostics;
    return { id, nowMs, wallMs, why: explain(evidence) };
  }

  #evidence(): HealthInputs {
    const { diagnostics: getDiagnostics, reach } = this.#options;
    const diagnostics = getDiagnostics();
    return {
      ...this.#progress(diagnostics),
      certificates: this.certificates,
      hungDependencies: this.#options.hungDependencies?.() ?? [],
      lastElection: this.#recorder.lastElection,
      quotaRejection: this.#recorder.quotaRejection,
      clockAnomaly: this.#stallDetector.clockAnomaly,
      damage: this.#replacements.explain(),
      deletedFiles: this.#deletedFiles.explain(),
      exposure: reach ? describeExposure(reach, diagnostics.needsAccounts) : null,
    };
  }

  #progress(diagnostics: Diagnostics): ProgressInputs {
    const { inStateMs, path } = this.#recorder.raftState;
    return {
      diagnostics,
      state: path,
      inStateMs,
      stalledForMs: (what) => this.#stallDetector.stalledForMs(what, diagnostics.nowMs),
    };
  }
}

/** The names of all charts. */
export const chartNames: readonly string[] = Object.keys(charts);
