/**
 * Where a node is looked at from: what its machines do, how fast it goes, and why it is as it is.
 * A node knows nothing of it but the port through which it is watched.
 */
import type { Clock } from "../actors/clock";
import type { Transport } from "../actors/links/transport";
import type { Logger } from "../actors/logger";
import type { MachineWatch } from "../actors/machine-watch";
import type { Situation } from "../actors/status/situation";
import type { CertificateTerm } from "../base/certificates";
import { charts } from "../machines/chart/charts";
import { type ChartDefinition, defineChart } from "../machines/chart/definition";
import { drawChart } from "../machines/chart/markdown";
import { notFound } from "../model/errors";
import type { FileSystem, Identity, Recovered } from "../store/ports";
import { Journal } from "./journal";
import { Live } from "./live";
import type { Facts } from "./machine-track";
import { MessageCounts } from "./message-counts";
import { Pulse } from "./pulse";
import { type LifeEnd, Recorder } from "./recorder";
import { RequestMetrics } from "./requests";
import { RecentTransitions, TransitionPlace, type Wanted } from "./transitions";
import { type Subscription, Watchers } from "./watchers";
import type { Evidence } from "./why/evidence";
import { describeExposure, type Reachability } from "./why/exposure";
import { explain, type Why } from "./why/why";
import { startOf } from "./words/recovery";

export interface ObservatoryOptions {
  /** Absent where there are no ports. */
  readonly reach?: Reachability;
  readonly identity: Identity;
  readonly recovered: Recovered;
  /** The node's directory, for the journal; null to keep none. */
  readonly files: FileSystem | null;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Those that the node shows; none where absent. */
  readonly certificates?: readonly CertificateTerm[];
  /** The node itself, which is made with what is here. */
  look(): Situation;
}

/** A chart in all its forms. */
export interface ShownChart extends ChartDefinition {
  readonly chart: string;
  readonly mermaid: string;
}

export class Observatory {
  /** For the node: who watches its machines. */
  readonly watch: MachineWatch;
  /** For the API: what it is asked. */
  readonly requests = new RequestMetrics();
  readonly #options: ObservatoryOptions;
  readonly #recent = new RecentTransitions();
  readonly #recorder: Recorder;
  readonly #journal: Journal | null;
  readonly #counts = new MessageCounts();
  readonly #watchers: Watchers;
  readonly #pulse: Pulse;
  readonly #live: Live;
  /** For the metrics, too. */
  readonly certificates: readonly CertificateTerm[];
  #hasEnded = false;

  constructor(options: ObservatoryOptions) {
    this.#options = options;
    this.certificates = options.certificates ?? [];
    const { clock, files, identity, look, recovered } = options;
    this.#watchers = new Watchers(clock);
    const journal = files && new Journal({ ...options, files });
    this.#journal = journal;
    const found = journal?.takeFound() ?? [];
    for (const transition of found) this.#recent.add(transition);
    this.#recorder = new Recorder({
      node: identity.nodeId,
      recovery: startOf(identity, recovered, found),
      recent: this.#recent,
      clock,
      onTransition: (transition) => {
        const { event, from, index, machine, reason, term, to } = transition;
        const what = `${machine}: ${from ?? "new"} → ${to ?? "gone"}`;
        options.logger("debug", what, { term, index, event, reason });
        journal?.add(transition);
        this.#watchers.tellSoon();
      },
    });
    this.watch = this.#recorder;
    this.#pulse = new Pulse({ clock, look });
    this.#live = new Live({
      clock,
      look,
      counts: this.#counts,
      recent: this.#recent,
      recorder: this.#recorder,
      requests: this.requests,
      trouble: () => {
        const { ok, summary } = explain(this.#evidence());
        return ok ? null : summary;
      },
      onFrame: () => this.#watchers.tellSoon(),
    });
  }

  /** The same way to the other nodes, with what goes over it counted. */
  over(transport: Transport): Transport {
    return this.#counts.over(transport);
  }

  /** The node is there. */
  start(): void {
    this.#pulse.start();
  }

  /** The node ends: watchers are told, the journal says why and is closed. Counts once. */
  end(event: LifeEnd, reason: string): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#pulse.stop();
    this.#recorder.end(event, reason);
    this.#watchers.end();
    this.#journal?.close();
  }

  /** Every machine that is there now, and what is kept of their transitions. */
  inspect(): Facts {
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

  /** At most `limit` of those wanted. **Errors**: `compacted` where `from` is no longer kept. */
  transitions(wanted: Wanted, limit: number) {
    const { firstSeq, lastSeq } = this.#recent;
    return { ...this.#recent.read(wanted, limit), firstSeq, lastSeq };
  }

  /** Goes on after `heard` where that is given. **Errors**: `compacted`, `overloaded`. */
  followTransitions(wanted: Wanted, heard: number | null, onNews: () => void): Subscription {
    const from = heard === null ? wanted.from : null;
    const place = new TransitionPlace(this.#recent, { ...wanted, from });
    if (heard !== null) place.resumeBehind(heard);
    return this.#watchers.add(() => place, onNews);
  }

  live(): Facts {
    return this.#live.now();
  }

  /** **Errors**: `overloaded`. */
  followLive(onNews: () => void): Subscription {
    return this.#watchers.add(() => this.#live.follow(), onNews);
  }

  /** By a chart's name, a machine's, or its kind. Errors: `not_found`. */
  chart(name: string): ShownChart {
    const kind = name.split("/", 1)[0] ?? name;
    const chart = kind === "link" ? "connection" : kind;
    const machine = Object.hasOwn(charts, chart) ? charts[chart] : undefined;
    if (machine === undefined) {
      throw notFound(`there is no chart of ${name}; there are ${Object.keys(charts).join(", ")}`);
    }
    return { chart, ...defineChart(machine), mermaid: drawChart(machine) };
  }

  why(): { readonly why: Why } & Pick<Situation, "id" | "nowMs" | "wallMs"> {
    const evidence = this.#evidence();
    const { id, nowMs, wallMs } = evidence.situation;
    return { id, nowMs, wallMs, why: explain(evidence) };
  }

  #evidence(): Evidence {
    const { look, reach } = this.#options;
    const situation = look();
    const { inStateMs, path } = this.#recorder.raftState;
    return {
      situation,
      state: path,
      inStateMs,
      certificates: this.certificates,
      lastElection: this.#recorder.lastElection,
      clockTrouble: this.#pulse.clockTrouble,
      exposure: reach ? describeExposure(reach, situation.needsAccounts) : null,
      standstillMs: (what) => this.#pulse.standstillMs(what, situation.nowMs),
    };
  }
}

/** The names of all charts. */
export const chartNames: readonly string[] = Object.keys(charts);
