/** The gauges of job queues, which `/metrics` serves and `balsa queue list --prometheus` prints. */
import { escapeControls, escapeControlsInLines } from "../../base/control-characters";
import { gauge, type Metric, type Sample } from "../../base/metric";
import type { Sliced } from "../../base/sliced";
import { textToKey } from "../key";
import type { Key } from "../types";
import type { QueueInfo } from "./requests";

/** The most queues with a label of their own in `/metrics`. Each costs Prometheus nine series. */
export const LABELED_QUEUES_MAX = 100;

/** What the gauges report about one queue, or about several under the empty name. */
export interface QueueSummary extends Pick<QueueInfo, "counts" | "isPaused" | "waitingSinceMs"> {
  readonly name: string;
  readonly runningSinceMs: number | null;
  readonly liveWorkers: number;
  readonly orphaned: number;
}

export interface QueueReport {
  readonly queues: readonly QueueSummary[];
  /** When they were read. */
  readonly wallMs: number;
}

const NO_QUEUES: QueueSummary = {
  name: "",
  isPaused: false,
  counts: { ready: 0, delayed: 0, active: 0, dead: 0 },
  waitingSinceMs: null,
  runningSinceMs: null,
  liveWorkers: 0,
  orphaned: 0,
};

/**
 * Keeps the first readable queues, and adds up all others. Their sum is always present, so that the
 * alert rules can distinguish a cluster without queues from one without a leader.
 */
export function* labelReadable(
  { queues, wallMs }: QueueReport,
  isReadable: (queue: Key) => boolean,
): Sliced<QueueReport> {
  const labeled: QueueSummary[] = [];
  let others = NO_QUEUES;
  for (const queue of queues) {
    const hasLabel = labeled.length < LABELED_QUEUES_MAX && isReadable(textToKey(queue.name));
    if (hasLabel) labeled.push(queue);
    else others = add(others, queue);
    yield 1;
  }
  return { queues: [...labeled, others], wallMs };
}

const earlier = (one: number | null, other: number | null): number | null =>
  one === null || other === null ? (one ?? other) : Math.min(one, other);

/** The waiting time of a paused queue is omitted, so that it raises no alert. */
const add = (total: QueueSummary, queue: QueueSummary): QueueSummary => ({
  ...total,
  counts: {
    ready: total.counts.ready + queue.counts.ready,
    delayed: total.counts.delayed + queue.counts.delayed,
    active: total.counts.active + queue.counts.active,
    dead: total.counts.dead + queue.counts.dead,
  },
  waitingSinceMs: earlier(total.waitingSinceMs, queue.isPaused ? null : queue.waitingSinceMs),
  runningSinceMs: earlier(total.runningSinceMs, queue.runningSinceMs),
  liveWorkers: total.liveWorkers + queue.liveWorkers,
  orphaned: total.orphaned + queue.orphaned,
});

/** One value, or one for each state. */
type Reading = number | QueueSummary["counts"];

interface Gauge {
  readonly name: string;
  readonly help: string;
  readonly read: (queue: QueueSummary, wallMs: number) => Reading;
}

const ageSeconds = (sinceMs: number | null, wallMs: number): number =>
  Math.max(0, wallMs - (sinceMs ?? wallMs)) / 1_000;

const GAUGES: readonly Gauge[] = [
  { name: "balsa_queue_jobs", help: "Jobs in each state.", read: ({ counts }) => counts },
  {
    name: "balsa_queue_oldest_job_age_seconds",
    help: "How long the oldest due job has waited, or 0 if none waits.",
    read: ({ waitingSinceMs }, wallMs) => ageSeconds(waitingSinceMs, wallMs),
  },
  {
    name: "balsa_queue_oldest_running_job_age_seconds",
    help: "How long the oldest attempt of a live worker has run, or 0 if none runs.",
    read: ({ runningSinceMs }, wallMs) => ageSeconds(runningSinceMs, wallMs),
  },
  {
    name: "balsa_queue_orphaned_jobs",
    help: "Active jobs whose worker is dead.",
    read: ({ orphaned }) => orphaned,
  },
  { name: "balsa_queue_workers", help: "Running workers.", read: (queue) => queue.liveWorkers },
  {
    name: "balsa_queue_paused",
    help: "1 while the queue is paused.",
    read: ({ isPaused }) => Number(isPaused),
  },
];

export const queueMetrics = ({ queues, wallMs }: QueueReport): Metric[] =>
  GAUGES.map(({ help, name, read }) => {
    const samples = queues.flatMap((queue) => toSamples(queue.name, read(queue, wallMs)));
    return gauge(name, help, samples);
  });

function toSamples(name: string, reading: Reading): readonly Sample[] {
  const queue = formatLabel(name);
  if (typeof reading === "number") return [{ labels: { queue }, value: reading }];
  return Object.entries(reading).map(([state, value]) => ({ labels: { queue, state }, value }));
}

/**
 * The format has no escape for most control characters, so such a name becomes a JSON string. So
 * does a name that resembles one, because two queues with one label would fail the whole scrape.
 */
function formatLabel(name: string): string {
  const isPlain = escapeControlsInLines(name) === name && !/^".*\\/s.test(name);
  return isPlain ? name : escapeControls(JSON.stringify(name));
}
