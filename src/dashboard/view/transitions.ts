/** The transitions of all nodes, and the roles of each over time. */
import type { Transition } from "../../client/index";
import { type Role, roleOf } from "./node-view";

/** How many transitions the page keeps. */
export const MERGED_MAX = 1_500;

/**
 * Sorts by wall-clock time, the newest last. Transitions of one node keep their order, also if its
 * clock was set back.
 */
export function mergeTransitions(nodes: readonly (readonly Transition[])[]): readonly Transition[] {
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
  return timed.slice(-MERGED_MAX).map(({ transition }) => transition);
}

/** `replicator/2` is one of the replicators. */
export const kindOf = (machine: string): string => machine.split("/", 1)[0] ?? machine;

/** Those of one machine, of a kind, or all. */
export const ofMachine = (
  transitions: readonly Transition[],
  machine: string | null,
): readonly Transition[] =>
  machine === null
    ? transitions
    : transitions.filter((one) => one.machine === machine || kindOf(one.machine) === machine);

/** `follower.awaiting → preCandidate`; a machine that starts or ends has one state only. */
export const stepOf = ({ from, to }: Transition): string =>
  from === null ? `start → ${to}` : to === null ? `${from} → end` : `${from} → ${to}`;

/** **Units**: wall time in ms, both ends included. */
export interface Interval {
  readonly fromMs: number;
  readonly toMs: number;
}

/** A time in which a node did not answer; the end is null while it lasts. */
export interface Silence {
  readonly fromMs: number;
  readonly toMs: number | null;
}

export interface RoleSpan extends Interval {
  /**
   * `lost` while the node was down or did not answer; `deposed` while it had not yet heard of its
   * successor; `unknown` before a restart if nothing shows when the node died.
   */
  readonly role: Role | "lost" | "deposed";
  /** As of its beginning. */
  readonly term: number;
}

/** What is known of a node besides its own transitions. */
export interface Evidence {
  /** The transitions of the other nodes, the oldest first. */
  readonly others?: readonly Transition[];
  /** The current state of its Raft chart. */
  readonly state?: string | null;
}

/**
 * The roles of one node within `shown`. A killed node records no end of its last role, and a frozen
 * leader hears of its successor late. Such a role ends when this page or another node noticed.
 */
export function roleSpans(
  transitions: readonly Transition[],
  silences: readonly Silence[],
  shown: Interval,
  { others = [], state = null }: Evidence = {},
): readonly RoleSpan[] {
  const turns = turnsOf(transitions, state);
  const spans = turns.flatMap((turn, at): RoleSpan[] => {
    const next = turns[at + 1];
    const toMs = next?.wall_ms ?? shown.toMs;
    if (turn.machine !== "raft" || turn.to === null) return [];
    const span = { fromMs: turn.wall_ms, toMs, role: roleOf(turn.to), term: turn.term };
    const hasCrashed = next?.machine === "recovery" && next.from === null;
    const maySilenceEnd = next === undefined || hasCrashed || span.role === "leader";
    const lastAlive = hasCrashed ? transitions[transitions.indexOf(next) - 1] : undefined;
    const lostMs = Math.min(
      maySilenceEnd ? silenceStartMs(span, silences) : toMs,
      lastAlive === undefined ? toMs : linkLossMs(lastAlive, toMs, others),
    );
    const deposedMs = span.role === "leader" ? successionMs(span, others) : toMs;
    const endMs = Math.min(lostMs, deposedMs);
    if (endMs < toMs) return split(span, endMs, lostMs < toMs || hasCrashed ? "lost" : "deposed");
    return lastAlive === undefined ? [span] : split(span, lastAlive.wall_ms, "unknown");
  });
  return joined(spans).flatMap((span) => clip(span, shown));
}

/**
 * The transitions that begin or end a role. Retries of a broken link can push the last of them out
 * of what the page keeps, so the role at the oldest kept transition is inferred.
 */
function turnsOf(transitions: readonly Transition[], state: string | null): readonly Transition[] {
  const turns = transitions.filter(
    ({ from, machine, to }) =>
      machine === "raft" || (machine === "recovery" && (from === null || to === null)),
  );
  const [oldest] = transitions;
  const [first] = turns;
  if (oldest === undefined || oldest === first || first?.machine === "recovery") return turns;
  return [{ ...oldest, machine: "raft", to: first === undefined ? state : first.from }, ...turns];
}

const split = (span: RoleSpan, atMs: number, role: RoleSpan["role"]): RoleSpan[] => [
  { ...span, toMs: atMs },
  { ...span, fromMs: atMs, role },
];

/** When the silence began that lasted to the end of `span`; that end if there is none. */
const silenceStartMs = (span: Interval, silences: readonly Silence[]): number =>
  silences.findLast(
    ({ fromMs, toMs }) =>
      fromMs >= span.fromMs && fromMs < span.toMs && (toMs === null || toMs >= span.toMs),
  )?.fromMs ?? span.toMs;

/** When a peer first lost its link to a node after that node's last transition; else `toMs`. */
const linkLossMs = (last: Transition, toMs: number, others: readonly Transition[]): number =>
  within(others, { fromMs: last.wall_ms, toMs }).find(
    ({ from, machine, to }) => machine === `link/${last.node}` && isOpen(from) && !isOpen(to),
  )?.wall_ms ?? toMs;

const isOpen = (state: string | null): boolean => state?.split(".", 1)[0] === "open";

/** When another node first was, or followed, the leader of a later term; else the span's end. */
function successionMs({ fromMs, term, toMs }: RoleSpan, others: readonly Transition[]): number {
  const first = others.find(
    (one) =>
      one.machine === "raft" &&
      one.term > term &&
      (roleOf(one.to) === "leader" || one.to === "follower.leased"),
  );
  return first === undefined ? toMs : Math.min(toMs, Math.max(fromMs, first.wall_ms));
}

/** Joins adjacent spans of the same role and term. */
function joined(spans: readonly RoleSpan[]): readonly RoleSpan[] {
  const whole: RoleSpan[] = [];
  for (const span of spans) {
    const before = whole.at(-1);
    const goesOn =
      before?.role === span.role && before.term === span.term && before.toMs === span.fromMs;
    if (goesOn) whole[whole.length - 1] = { ...before, toMs: span.toMs };
    else whole.push(span);
  }
  return whole;
}

function clip<Span extends Interval>(span: Span, shown: Interval): readonly Span[] {
  const fromMs = Math.max(span.fromMs, shown.fromMs);
  const toMs = Math.min(span.toMs, shown.toMs);
  return toMs > fromMs ? [{ ...span, fromMs, toMs }] : [];
}

/** Those that moved within `shown`. */
export const within = (
  transitions: readonly Transition[],
  { fromMs, toMs }: Interval,
): readonly Transition[] => transitions.filter(({ wall_ms: at }) => at >= fromMs && at <= toMs);

/** Where a time stands, from 0 to 1. */
export const partOf = (atMs: number, { fromMs, toMs }: Interval): number =>
  (atMs - fromMs) / (toMs - fromMs);

const TICKS_WANTED = 6;
const STEPS_MS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600].map((seconds) => seconds * 1_000);

/** Round ages between now and the beginning of `shown`, the oldest first. **Units**: ms. */
export function ticksOf({ fromMs, toMs }: Interval): readonly number[] {
  const length = toMs - fromMs;
  const step = STEPS_MS.find((candidate) => length / candidate <= TICKS_WANTED) ?? length;
  const ticks: number[] = [];
  for (let age = 0; age < length; age += step) ticks.push(age);
  return ticks.reverse();
}
