/** Queries on the recorded transitions of all nodes. */
import { formatList } from "../../../base/wording";
import type { Transition } from "../../../client/index";
import type { Voice } from "../../../model/causes";
import { causeOf } from "../causes";
import type { ReportData } from "../data";
import { findJoining, type Joining, membersOf } from "../joining";
import { findNames } from "../names";
import { isContinuous, isExit, isStart, splitRuns } from "../runs";
import { NEVER_MS, type Period } from "./moments";

/** The transitions of one process, from its start to its exit. */
export interface Run extends Period {
  readonly transitions: readonly Transition[];
  /** Null if the start is no longer retained. */
  readonly start: Transition | null;
  /** Null if the process still runs, or ended without a record. */
  readonly exit: Transition | null;
  /** Whether the next run in the records is known to be the next run of the node. */
  readonly isContinued: boolean;
}

/** The time that a machine spent in some states. It ends with the run at the latest. */
export interface Span extends Period {
  readonly node: number;
  readonly first: Transition;
  /** The transitions within the states, including `first`. */
  readonly inside: readonly Transition[];
  /** The transition that left the states. Null if the run or its records ended first. */
  readonly left: Transition | null;
  readonly run: Run;
}

/** One node's record of a configuration entry. */
export interface Membership {
  readonly record: Transition;
  /** The number of recoveries before it. */
  readonly history: number;
  readonly index: number;
  readonly voters: readonly number[];
  readonly learners: readonly number[];
}

/**
 * Orders memberships from oldest to newest. The number of recoveries counts before the log index,
 * because a recovery can go back to an index that the lost nodes have used.
 */
export const byPosition = (a: Membership, b: Membership): number =>
  a.history - b.history || a.index - b.index;

export const quorumOf = (voters: readonly number[]): number => Math.floor(voters.length / 2) + 1;

export class Records {
  /** The time of the oldest record. */
  readonly beginMs: number;
  /** The last time that the records cover. */
  readonly endMs: number;
  /** The largest error in the difference of two times that two nodes recorded. */
  readonly clockErrorMs: number;
  /** Oldest first, without those that a joining node replayed. */
  readonly memberships: readonly Membership[];
  /** The first start after each `balsa recover`, oldest first. */
  readonly recoveries: readonly Transition[];
  /** The periods in which a node was a leader after a recovery had removed it. */
  readonly rivalLeaders: (Period & { readonly node: number })[] = [];
  readonly #runs = new Map<number, readonly Run[]>();
  readonly #joinings = new Map<number, Joining | null>();
  readonly #names: ReadonlyMap<number, string>;

  constructor(readonly data: ReportData) {
    const { created_ms, from_ms, nodes } = data;
    this.recoveries = nodes
      .flatMap(({ transitions }) => transitions.filter((each) => causeOf(each, "recovered")))
      .sort((a, b) => a.wall_ms - b.wall_ms);
    for (const { id, responded, transitions } of nodes) {
      // What a node did after a recovery had removed it belongs to another cluster.
      const removal = this.recoveries.find(
        ({ node, wall_ms }) =>
          !responded && node !== id && wall_ms > (transitions[0]?.wall_ms ?? 0),
      );
      const own = transitions.filter(({ wall_ms }) => wall_ms < (removal?.wall_ms ?? NEVER_MS));
      this.#runs.set(id, readRuns(own, responded));
      this.#joinings.set(id, findJoining(own));
      for (const period of removal ? findLeadership(transitions, removal.wall_ms) : [])
        this.rivalLeaders.push({ node: id, ...period });
    }
    const errorsMs = nodes.map(({ clock, corrections }) => {
      const recent = corrections.filter(({ until_ms }) => until_ms >= from_ms);
      const correctionMs = Math.max(0, ...recent.map((each) => each.uncertainty_ms));
      return (clock?.uncertainty_ms ?? 0) + correctionMs;
    });
    // A sign of life that follows lost records does not cover the time before it.
    const covers = (run: Run): boolean => !causeOf(run.transitions[0], "alive");
    const lastMs = this.ids.map(
      (id) => this.runs(id).findLast(covers)?.transitions.at(-1)?.wall_ms ?? 0,
    );
    this.beginMs = Math.min(...this.ids.map((id) => this.runs(id)[0]?.fromMs ?? NEVER_MS));
    this.endMs = Math.max(...lastMs, nodes.some((node) => node.responded) ? created_ms : 0);
    this.clockErrorMs = 2 * Math.max(0, ...errorsMs);
    this.#names = findNames(nodes);
    this.memberships = this.all("membership").flatMap((record) => {
      if (this.#joinings.get(record.node)?.replayed.includes(record)) return [];
      const { learners = [], nodes: voters = [] } = causeOf(record, "members") ?? {};
      const index = record.index ?? 0;
      const position = { history: this.historyAt(record.wall_ms), index };
      return voters.length > 0 ? [{ record, ...position, voters, learners }] : [];
    });
  }

  /** Formats nodes by their names, such as "nodes a and b". A node without one has its ID. */
  readonly nodes = (ids: Iterable<number>): string => {
    const names = [...new Set([...ids].map((id) => this.#names.get(id) ?? `${id}`))];
    const sorted = names.sort((a, b) => a.localeCompare(b, "en", { numeric: true }));
    return `${names.length === 1 ? "node" : "nodes"} ${formatList(sorted)}`;
  };

  /** For describing a node's causes in the third person. */
  voiceOf(id: number): Voice {
    return { self: this.nodes([id]), subject: "it ", nodes: this.nodes };
  }

  get ids(): readonly number[] {
    return [...this.#runs.keys()];
  }

  runs(id: number): readonly Run[] {
    return this.#runs.get(id) ?? [];
  }

  /** Returns the number of recoveries up to a time. Terms compare only between two of them. */
  historyAt(atMs: number): number {
    return this.recoveries.filter(({ wall_ms }) => wall_ms <= atMs).length;
  }

  /** Whether a node was the leader when it made a record. */
  isByLeader({ node, term, wall_ms }: Transition): boolean {
    const role = this.of(node, "raft").findLast((each) => each.wall_ms <= wall_ms);
    return role?.term === term && role.to?.startsWith("leader") === true;
  }

  /** Returns a node's transitions of one machine, or of one kind of machine such as `link`. */
  of(id: number, machine: string): readonly Transition[] {
    return this.runs(id).flatMap(({ transitions }) =>
      transitions.filter(
        (each) => each.machine === machine || each.machine.startsWith(`${machine}/`),
      ),
    );
  }

  /** Like `of`, for all nodes in chronological order. */
  all(machine: string): readonly Transition[] {
    return this.ids.flatMap((id) => this.of(id, machine)).sort((a, b) => a.wall_ms - b.wall_ms);
  }

  /**
   * Returns the periods in which a node's machine was in the states that `matches` accepts. With
   * `isPerTerm`, a new term begins a new one.
   */
  spans(
    node: number,
    machine: string,
    matches: (state: string) => boolean,
    isPerTerm = false,
  ): readonly Span[] {
    return this.runs(node).flatMap((run) => {
      const spans: Span[] = [];
      let inside: Transition[] = [];
      const close = (left: Transition | null): void => {
        const [first] = inside;
        if (first === undefined) return;
        const toMs = left?.wall_ms ?? run.toMs;
        spans.push({ node, first, inside, left, run, fromMs: first.wall_ms, toMs });
        inside = [];
      };
      for (const transition of run.transitions) {
        if (transition.machine !== machine) continue;
        if (isPerTerm && transition.term !== inside[0]?.term) close(transition);
        if (transition.to !== null && matches(transition.to)) inside.push(transition);
        else close(transition);
      }
      close(null);
      return spans;
    });
  }

  /** Like `spans` for a link, without the failed attempts of a node that was still joining. */
  linkSpans(node: number, peer: number, matches: (state: string) => boolean): readonly Span[] {
    const spans = this.spans(node, `link/${peer}`, matches);
    const listed = this.#joinings.get(node)?.listed;
    if (listed === undefined) return spans;
    const listedMs = listed?.wall_ms ?? NEVER_MS;
    return spans.flatMap((span) => {
      if (span.fromMs > listedMs || span.first.from === "open") return [span];
      if (span.toMs <= listedMs || !membersOf(listed)?.includes(peer)) return [];
      // The peer is a member that is still unreachable. It was right to refuse an unknown node.
      const inside = span.inside.filter(
        ({ to, wall_ms }) => to !== "refused" || wall_ms > listedMs,
      );
      return [{ ...span, inside, fromMs: listedMs }];
    });
  }

  /** Returns the index of the membership with which a node's journal shows it to have joined. */
  joinedIndex(id: number): number | null {
    return this.#joinings.get(id)?.listed?.index ?? null;
  }

  /**
   * Returns the time by which a node is known to have left, even if the records do not show its
   * removal. It is `NEVER_MS` for a member.
   */
  leftMs(id: number): number {
    if (this.data.members?.members.some((member) => member.id === id)) return NEVER_MS;
    const listings = this.memberships.filter(({ record }) => membersOf(record)?.includes(id));
    const last = listings.toSorted(byPosition).at(-1);
    // A membership from before a node's time also omits it.
    const first = listings[0]?.record ?? this.all(`link/${id}`)[0];
    const sinceMs = first?.wall_ms ?? this.runs(id)[0]?.fromMs ?? NEVER_MS;
    const omission = this.memberships.find(
      (each) =>
        each.record.to === "settled" &&
        each.record.wall_ms >= sinceMs &&
        (last === undefined || byPosition(each, last) > 0),
    );
    return omission?.record.wall_ms ?? NEVER_MS;
  }

  /** Returns the voters of the newest membership that any node had at a time. */
  votersAt(atMs: number): readonly number[] {
    let newest: Membership | undefined;
    for (const each of this.memberships) {
      if (each.record.wall_ms > atMs && newest !== undefined) break;
      if (newest === undefined || byPosition(each, newest) >= 0) newest = each;
    }
    if (newest !== undefined) return newest.voters;
    const voters = this.data.members?.members.filter(({ state }) => state === "voter");
    return voters?.map(({ id }) => id) ?? this.ids;
  }
}

/** Returns the periods after `sinceMs` in which a journal shows its node serving as the leader. */
function findLeadership(journal: readonly Transition[], sinceMs: number): readonly Period[] {
  return readRuns(journal, false).flatMap((run) => {
    const roles = run.transitions.filter(({ machine }) => machine === "raft");
    return roles.flatMap(({ to, wall_ms }, at) => {
      const toMs = roles[at + 1]?.wall_ms ?? run.toMs;
      if (to !== "leader.serving" || toMs <= sinceMs) return [];
      return [{ fromMs: Math.max(wall_ms, sinceMs), toMs }];
    });
  });
}

/** A run without a recorded exit is known to last until its last transition. */
function readRuns(transitions: readonly Transition[], isRunning: boolean): readonly Run[] {
  const groups = splitRuns(transitions);
  return groups.map((group, at) => ({
    transitions: group,
    start: group.find(isStart) ?? null,
    exit: group.find(isExit) ?? null,
    isContinued: groups.slice(at + 1, at + 2).some((next) => isContinuous(group, next)),
    fromMs: group[0].wall_ms,
    toMs: isRunning && at === groups.length - 1 ? NEVER_MS : (group.at(-1)?.wall_ms ?? 0),
  }));
}
