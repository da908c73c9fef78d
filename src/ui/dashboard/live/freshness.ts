/**
 * Decides what is out of date: data that has waited too long for an update, whatever the reason.
 * Each component reports the data that it shows, and the page header names what is out of date.
 */
import { computed, signal } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import { nowMs } from "./clock";

const WAIT_MS_MAX = 5_000;

interface Wait {
  readonly subject: string;
  /** By the page's monotonic clock. */
  readonly sinceMs: number;
}

const waits = signal<readonly Wait[]>([]);

/** Whether data that has waited for an update since `sinceMs` is out of date. */
export const isOverdue = (sinceMs: number | null): boolean =>
  sinceMs !== null && nowMs.value - sinceMs > WAIT_MS_MAX;

/** The displayed data that is out of date, and its shortest wait. Null if there is none. */
export const outdated = computed(() => {
  const overdue = waits.value.filter(({ sinceMs }) => isOverdue(sinceMs));
  if (overdue.length === 0) return null;
  return {
    subjects: [...new Set(overdue.map(({ subject }) => subject))].sort(),
    waitedMs: nowMs.value - Math.max(...overdue.map(({ sinceMs }) => sinceMs)),
  };
});

/**
 * Reports that `subject` has waited for an update since `sinceMs`; null if it needs none. Time
 * before the component was mounted does not count, because hidden data may not be refreshed.
 */
export function useFreshness(subject: string, sinceMs: number | null): void {
  const mountedMs = useMemo(() => performance.now(), []);
  useEffect(() => {
    if (sinceMs === null) return;
    const wait = { subject, sinceMs: Math.max(sinceMs, mountedMs) };
    waits.value = [...waits.peek(), wait];
    return () => {
      waits.value = waits.peek().filter((other) => other !== wait);
    };
  }, [subject, sinceMs]);
}
