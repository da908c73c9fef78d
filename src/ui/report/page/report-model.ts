/** The state of a report's page: the moment, the visible interval and the selections. */
import { batch, computed, type Signal, signal } from "@preact/signals";
import ELK from "elkjs/lib/elk-api";
import type { Transition } from "../../../client/index";
import { type DrawnChart, layOutChart } from "../../dashboard/view/chart-overview";
import {
  type Interval,
  mergeTransitions,
  type OutageSpan,
  within,
} from "../../dashboard/view/transitions";
import type { PageContent } from "../page-content";
import { findLostLinks, type LostLink } from "../story/absences";
import { Records } from "../story/records";
import type { Incident } from "../story/story";
import { type NodeHistory, nodeHistory, withFormerMembers } from "./history";
import {
  around,
  centredOn,
  evidenceMs,
  incidentInterval,
  outageSpans,
  recordedWindow,
  withRecovery,
} from "./intervals";

export class ReportModel {
  /** The part of the report's window that has records. */
  readonly window: Interval;
  readonly histories: readonly NodeHistory[];
  /** The transitions of all nodes in the window, oldest first. */
  readonly transitions: readonly Transition[];
  readonly outages: readonly OutageSpan[];
  readonly lostLinks: readonly LostLink[];
  /** The interval that the timeline, the plots and the slider cover. */
  readonly shown: Signal<Interval>;
  /** The moment whose roles and states are displayed. It is always within `shown`. */
  readonly atMs: Signal<number>;
  readonly chosenNode: Signal<number | null>;
  readonly machine = signal("raft");
  readonly shownHistory = computed(() =>
    this.histories.find(({ records }) => records.id === this.chosenNode.value),
  );

  private elk: Promise<InstanceType<typeof ELK>> | null = null;
  private readonly drawn = new Map<string, Promise<DrawnChart>>();

  /** `layoutWorker` is the worker's source, compressed with gzip and encoded in base64. */
  constructor(
    readonly content: PageContent,
    private readonly layoutWorker: string,
  ) {
    const { data, story } = content;
    const all = mergeTransitions(
      data.nodes.map(({ transitions }) => transitions),
      Number.POSITIVE_INFINITY,
    );
    this.window = recordedWindow(data);
    this.transitions = within(all, this.window);
    this.histories = withFormerMembers(data.nodes, all, this.window).map((records) =>
      nodeHistory(records, all, this.window),
    );
    this.lostLinks = findLostLinks(new Records(data));
    this.outages = story.incidents
      .flatMap(({ outages }) => outages)
      .flatMap((outage) => outageSpans(outage, this.window));
    const times = story.incidents
      .map((incident) => withRecovery(incidentInterval(incident, this.window), this.transitions))
      .flatMap(({ fromMs, toMs }) => [fromMs, toMs]);
    const incidents = { fromMs: Math.min(...times), toMs: Math.max(...times) };
    this.shown = signal(times.length === 0 ? this.window : around(incidents, this.window));
    this.atMs = signal(this.shown.value.toMs);
    const recorded = data.nodes.find(({ transitions }) => transitions.length > 0);
    this.chosenNode = signal((recorded ?? data.nodes[0])?.id ?? null);
  }

  /** Shifts the visible interval if the moment is outside it. */
  moveTo(wantedMs: number): void {
    const atMs = Math.round(Math.min(this.window.toMs, Math.max(this.window.fromMs, wantedMs)));
    const { fromMs, toMs } = this.shown.value;
    batch(() => {
      this.atMs.value = atMs;
      if (atMs < fromMs || atMs > toMs) this.zoom(1);
    });
  }

  /** Multiplies the length of the visible interval, and centres it on the moment. */
  zoom(factor: number): void {
    const { fromMs, toMs } = this.shown.value;
    this.shown.value = centredOn(this.atMs.value, factor * (toMs - fromMs), this.window);
  }

  /** Shows an incident with some margin, and moves to a moment at which the records show it. */
  focus(incident: Incident): void {
    const interval = withRecovery(incidentInterval(incident, this.window), this.transitions);
    batch(() => {
      this.shown.value = around(interval, this.window);
      this.moveTo(evidenceMs(incident, this.window, this.transitions));
    });
  }

  /** Resolves to null for an unknown chart. */
  async draw(kind: string): Promise<DrawnChart | null> {
    const name = kind === "link" ? "connection" : kind;
    const chart = this.content.charts.find((one) => one.chart === name);
    if (chart === undefined) return null;
    const layOut = async (): Promise<DrawnChart> => {
      this.elk ??= startLayoutWorker(this.layoutWorker);
      return layOutChart(chart, await this.elk);
    };
    const drawing = this.drawn.get(name) ?? layOut();
    this.drawn.set(name, drawing);
    return drawing;
  }
}

async function startLayoutWorker(packed: string): Promise<InstanceType<typeof ELK>> {
  const bytes = Uint8Array.from(atob(packed), (character) => character.charCodeAt(0));
  const source = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"));
  const headers = { "Content-Type": "text/javascript" };
  const script = await new Response(source, { headers }).blob();
  return new ELK({ workerUrl: URL.createObjectURL(script) });
}
