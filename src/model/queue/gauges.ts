/** The gauges of job queues, which `/metrics` serves and `balsa queue list --prometheus` prints. */
import { escapeControls, escapeControlsInLines } from "../../base/control-characters";
import { gauge, type Metric, type Sample } from "../../base/metric";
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

const earlier = (one: number | null, other: number | null): number | null =>
  one === null || other === null ? (one ?? other) : Math.min(one, other);

/** Adds a queue to those without a label. Paused ones have no waiting time, so they never alert. */
export function mergeSummary(total: QueueSummary | null, queue: QueueSummary): QueueSummary {
  const sum = (read: (one: QueueSummary) => number) => read(queue) + (total ? read(total) : 0);
  return {
    name: "",
    isPaused: false,
    counts: {
      ready: sum(({ counts }) => counts.ready),
      delayed: sum(({ counts }) => counts.delayed),
      active: sum(({ counts }) => counts.active),
      dead: sum(({ counts }) => counts.dead),
    },
    waitingSinceMs: earlier(
      total?.waitingSinceMs ?? null,
      queue.isPaused ? null : queue.waitingSinceMs,
    ),
    runningSinceMs: earlier(total?.runningSinceMs ?? null, queue.runningSinceMs),
    liveWorkers: sum(({ liveWorkers }) => liveWorkers),
    orphaned: sum(({ orphaned }) => orphaned),
  };
}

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
  { name: "balsa_queue_jobs", help: "jobs in each state.", read: ({ counts }) => counts },
  {
    name: "balsa_queue_oldest_job_age_seconds",
    help: "how long the oldest due job has waited, or 0 if none waits.",
    read: ({ waitingSinceMs }, wallMs) => ageSeconds(waitingSinceMs, wallMs),
  },
  {
    name: "balsa_queue_oldest_running_job_age_seconds",
    help: "how long the oldest attempt of a live worker has run, or 0 if none runs.",
    read: ({ runningSinceMs }, wallMs) => ageSeconds(runningSinceMs, wallMs),
  },
  {
    name: "balsa_queue_orphaned_jobs",
    help: "active jobs whose worker is dead.",
    read: ({ orphaned }) => orphaned,
  },
  { name: "balsa_queue_workers", help: "running workers.", read: (queue) => queue.liveWorkers },
  {
    name: "balsa_queue_paused",
    help: "1 while the queue is paused.",
    read: ({ isPaused }) => Number(isPaused),
  },
];

export const queueMetrics = (queues: readonly QueueSummary[], wallMs: number): Metric[] =>
  GAUGES.map(({ help, name, read }) => {
    const samples = queues.flatMap((queue) => toSamples(queue.name, read(queue, wallMs)));
    return gauge(name, `On the leader: ${help}`, samples);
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
