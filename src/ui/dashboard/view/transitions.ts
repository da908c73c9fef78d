/** The transitions of all nodes, and the roles of each over time. */
import type { Transition } from "../../../client/index";
import { parseRole, type Role } from "./node-view";

/** How many transitions the page keeps. */
export const MERGED_MAX = 1_500;

/**
 * Sorts by wall-clock time, the newest last. Transitions of one node keep their order, also if its
 * clock was set back.
 */
export function mergeTransitions(
  nodes: readonly (readonly Transition[])[],
  max: number = MERGED_MAX,
): readonly Transition[] {
  const timed = nodes.flatMap((transitions) => {
    let latest = Number.NEGATIVE_INFINITY;
    return transitions.map((transition) => {
      latest = Math.max(latest, transition.wall_ms);
      return { transition, at: latest };
    });
  });
  timed.sort(
    (one, other) =>
      one.at - other.at ||
      one.transition.node - other.transition.node ||
      one.transition.seq - other.transition.seq,
  );
  return timed.slice(-max).map(({ transition }) => transition);
}

/** Returns the kind of a machine, such as `replicator` for `replicator/2`. */
export const kindOf = (machine: string): string => machine.split("/", 1)[0] ?? machine;

/** Filters transitions by machine name or kind. Null keeps all of them. */
export const filterByMachine = (
  transitions: readonly Transition[],
  machine: string | null,
): readonly Transition[] =>
  machine === null
    ? transitions
    : transitions.filter((one) => one.machine === machine || kindOf(one.machine) === machine);

/** Formats a transition as `follower.awaiting → preCandidate`. */
export function formatStep({ event, from, to }: Transition): string {
  if (from !== to) return `${from ?? "start"} → ${to ?? "end"}`;
  // `process` and `commits` have only this state, and record events such as `paused`.
  return to === "running" ? event : `still ${to}`;
}

/** Spells out the name of a timer, as in `after election timeout`. */
export function formatEvent({ event }: Transition): string {
  if (event === "after failoverTurn") return "after its wait to campaign";
  if (!event.startsWith("after ")) return event;
  return event.replaceAll(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
}

/** The title of a kind of machine. */
export const kindTitle = (kind: string): string => (kind === "acceptance" ? "incoming link" : kind);

/** An inclusive range of wall clock time. */
export interface Interval {
  readonly fromMs: number;
  readonly toMs: number;
}

/** A period in which a node did not respond. `toMs` is null while it continues. */
export interface Outage {
  readonly fromMs: number;
  readonly toMs: number | null;
}

/** A period in which the cluster did not accept writes, or may not have. */
export interface OutageSpan extends Interval {
  readonly label: string;
  readonly isCertain: boolean;
}

export interface RoleSpan extends Interval {
  /**
   * `lost` means that the node was down or unresponsive, and `deposed` that it still acted as
   * leader after another was elected. `unknown` precedes a restart if the crash time is unknown.
   */
  readonly role: Role | "lost" | "deposed";
  /** The term at the start of the span. */
  readonly term: number;
  /** Replaces the usual label of the role. */
  readonly label?: string;
}

/** Information about a node from sources other than its own transitions. */
export interface RoleHints {
  /** The transitions of the other nodes, the oldest first. */
  readonly others?: readonly Transition[];
  /** The current state of its Raft chart. */
  readonly state?: string | null;
}

/**
 * Returns the roles of one node within `shown`. A killed node does not record the end of its last
 * role, and a paused leader records it late. Such a role ends when this page or another node
 * detected the failure.
 */
export function roleSpans(
  transitions: readonly Transition[],
  outages: readonly Outage[],
  shown: Interval,
  { others = [], state = null }: RoleHints = {},
): readonly RoleSpan[] {
  const changes = findRoleChanges(transitions, state);
  const spans = changes.flatMap((change, at): RoleSpan[] => {
    const next = changes[at + 1];
    const toMs = next?.wall_ms ?? shown.toMs;
    if (change.machine !== "raft" || change.to === null) return [];
    const span: RoleSpan = {
      fromMs: change.wall_ms,
      toMs,
      role: parseRole(change.to),
      term: change.term,
      ...(change.to === "preCandidate" && { label: "pre-candidate" }),
    };
    const hasCrashed = next?.machine === "recovery" && next.from === null;
    const mayEndInOutage = next === undefined || hasCrashed || span.role === "leader";
    const lastAlive = hasCrashed ? transitions[transitions.indexOf(next) - 1] : undefined;
    const lostMs = Math.min(
      mayEndInOutage ? outageStartMs(span, outages) : toMs,
      lastAlive === undefined ? toMs : linkLossMs(lastAlive, toMs, others),
    );
    const deposedMs = span.role === "leader" ? successionMs(span, others) : toMs;
    const endMs = Math.min(lostMs, deposedMs);
    if (endMs < toMs) return split(span, endMs, lostMs < toMs || hasCrashed ? "lost" : "deposed");
    return lastAlive === undefined ? [span] : split(span, lastAlive.wall_ms, "unknown");
  });
  return mergeAdjacent(spans).flatMap((span) => clip(span, shown));
}

/**
 * Returns the lane of a node that has not responded since the page was loaded. It begins when the
 * other nodes last lost their link to it, or else at `loadedAtMs`.
 */
export function silentSpans(
  id: number,
  others: readonly Transition[],
  loadedAtMs: number,
  shown: Interval,
): readonly RoleSpan[] {
  const links = others.filter(({ machine }) => machine === `link/${id}`);
  const opened = links.findLastIndex(({ to }) => isOpen(to));
  const fromMs = Math.min(loadedAtMs, links[opened + 1]?.wall_ms ?? loadedAtMs);
  return clip<RoleSpan>({ fromMs, toMs: shown.toMs, role: "lost", term: 0 }, shown);
}

/**
 * Returns the transitions that begin or end a role. Link retries can push all of them out of the
 * retained history, so the role at the oldest retained transition is inferred.
 */
function findRoleChanges(
  transitions: readonly Transition[],
  state: string | null,
): readonly Transition[] {
  const changes = transitions.filter(
    ({ from, machine, to }) =>
      machine === "raft" || (machine === "recovery" && (from === null || to === null)),
  );
  const [oldest] = transitions;
  const [first] = changes;
  if (oldest === undefined || oldest === first || first?.machine === "recovery") return changes;
  return [{ ...oldest, machine: "raft", to: first === undefined ? state : first.from }, ...changes];
}

const split = (span: RoleSpan, atMs: number, role: RoleSpan["role"]): RoleSpan[] => [
  { ...span, toMs: atMs },
  { fromMs: atMs, toMs: span.toMs, role, term: span.term },
];

/** Returns the start of the outage that lasted until the end of `span`, or else that end. */
const outageStartMs = (span: Interval, outages: readonly Outage[]): number =>
  outages.findLast(
    ({ fromMs, toMs }) =>
      fromMs >= span.fromMs && fromMs < span.toMs && (toMs === null || toMs >= span.toMs),
  )?.fromMs ?? span.toMs;

/** Returns when a peer first lost its link to the node after `last`, or else `toMs`. */
const linkLossMs = (last: Transition, toMs: number, others: readonly Transition[]): number =>
  within(others, { fromMs: last.wall_ms, toMs }).find(
    ({ from, machine, to }) => machine === `link/${last.node}` && isOpen(from) && !isOpen(to),
  )?.wall_ms ?? toMs;

/** Whether the state of a link is `open` or one of its substates. */
export const isOpen = (state: string | null): boolean => state?.split(".", 1)[0] === "open";

/** Returns when another node first saw a leader of a later term, or else the span's end. */
function successionMs({ fromMs, term, toMs }: RoleSpan, others: readonly Transition[]): number {
  const first = others.find(
    (one) =>
      one.machine === "raft" &&
      one.term > term &&
      (parseRole(one.to) === "leader" || one.to === "follower.leased"),
  );
  return first === undefined ? toMs : Math.min(toMs, Math.max(fromMs, first.wall_ms));
}

/** Joins adjacent spans of the same role and term. */
function mergeAdjacent(spans: readonly RoleSpan[]): readonly RoleSpan[] {
  const merged: RoleSpan[] = [];
  for (const span of spans) {
    const before = merged.at(-1);
    const continues =
      before?.role === span.role &&
      before.label === span.label &&
      before.term === span.term &&
      before.toMs === span.fromMs;
    if (continues) merged[merged.length - 1] = { ...before, toMs: span.toMs };
    else merged.push(span);
  }
  return merged;
}

/** Returns the part of a span within `shown`, if there is one. */
export function clip<Span extends Interval>(span: Span, shown: Interval): readonly Span[] {
  const fromMs = Math.max(span.fromMs, shown.fromMs);
  const toMs = Math.min(span.toMs, shown.toMs);
  return toMs > fromMs ? [{ ...span, fromMs, toMs }] : [];
}

/** Returns the transitions within an interval. */
export const within = (
  transitions: readonly Transition[],
  { fromMs, toMs }: Interval,
): readonly Transition[] => transitions.filter(({ wall_ms: at }) => at >= fromMs && at <= toMs);

/** Returns the position of a time within an interval, from 0 to 1. */
export const positionInInterval = (atMs: number, { fromMs, toMs }: Interval): number =>
  (atMs - fromMs) / (toMs - fromMs);

const TICKS_WANTED = 6;
const STEPS_MS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600].map((seconds) => seconds * 1_000);

/** Returns the axis ticks as round ages in milliseconds, oldest first. */
export function axisTicks({ fromMs, toMs }: Interval): readonly number[] {
  const length = toMs - fromMs;
  const step = STEPS_MS.find((candidate) => length / candidate <= TICKS_WANTED) ?? length;
  const ticks: number[] = [];
  for (let age = 0; age < length; age += step) ticks.push(age);
  return ticks.reverse();
}
