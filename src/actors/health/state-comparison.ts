/**
 * Compares this node's state with that of the other members, after entries that all have applied.
 * The fold of the log is the same everywhere, so a node whose state differs has gone wrong: by a
 * bug, or by a bit that flipped in its memory. It must not answer clients any more.
 *
 * A node stops only itself, and only where a majority of the voters agree on another state: so one
 * wrong node never stops the right ones, and where no majority agrees nothing is guessed.
 */

import { majority } from "../../machines/raft/context";
import { FatalError } from "../../model/errors";
import { HISTORY_LEVEL } from "../../model/levels";
import type { StateMark } from "../../model/messages";
import { type LogIndex, membersOf, type NodeId } from "../../model/types";
import type { KvProjection } from "../../store/kv/kv-projection";
import type { LogStore } from "../../store/ports";
import type { SnapshotStore } from "../../store/snapshots/snapshot-files";
import type { Clock } from "../clock";
import type { Levels } from "../levels";
import type { Logger } from "../logger";
import { every, type Interval, type Module } from "../module";
import type { RaftHost } from "../raft-host";
import type { PeerRequestLimits, PeerRequests } from "../requests/peer-requests";
import { formatNodes } from "../status/phrases";

export const defaultComparisonLimits = {
  /** How often a node compares its state with that of the others. */
  compareMs: 10_000,
};
export type ComparisonLimits = Readonly<typeof defaultComparisonLimits>;

/** After every so many entries the hash of the state is noted. */
export const MARK_ENTRIES = 128;
/** So many are kept: a member may be some thousand entries behind. */
const MARKS_KEPT = 128;

/** What members hold after one entry. */
export interface Comparison {
  readonly index: LogIndex;
  /** The members by their state, those of a group with the same one. */
  readonly groups: readonly (readonly NodeId[])[];
  /** The state of a majority of the voters; null where no majority is known to agree. */
  readonly agreed: readonly NodeId[] | null;
}

export interface StateComparisonOptions {
  readonly id: NodeId;
  readonly clock: Clock;
  readonly limits: ComparisonLimits & Pick<PeerRequestLimits, "peerAnswerTimeoutMs">;
  readonly logger: Logger;
  readonly log: Pick<LogStore, "lastIndex">;
  readonly snapshots: Pick<SnapshotStore, "distrust">;
  readonly projection: KvProjection;
  readonly requests: Pick<PeerRequests, "send">;
  readonly host: Pick<RaftHost, "configuration">;
  readonly levels: Pick<Levels, "canApply">;
  /** This node's state is wrong. */
  onFailure(error: FatalError): void;
}

export class StateComparison implements Module {
  readonly #options: StateComparisonOptions;
  /** Oldest first. */
  #marks: StateMark[] = [];
  #latest: Comparison | null = null;
  readonly #interval: Interval;

  constructor(options: StateComparisonOptions) {
    this.#options = options;
    this.#interval = every(options.clock, options.limits.compareMs, () => this.#compare());
  }

  /** null until the state was compared with that of another member. */
  get latest(): Comparison | null {
    return this.#latest;
  }

  start(): void {
    this.#interval.start();
  }

  stop(): void {
    this.#interval.stop();
  }

  /** Records the hash of the state after every `MARK_ENTRIES`th entry. */
  onEntryApplied(index: LogIndex): void {
    if (index % MARK_ENTRIES !== 0) return;
    this.#marks.push(this.#present());
    if (this.#marks.length > MARKS_KEPT) this.#marks.shift();
  }

  /** Another state took the place of the one that the marks are of. */
  onInstalled(): void {
    this.#marks = [];
  }

  /** The present state is among them: while nothing is written, all members have the same entry. */
  marks(): readonly StateMark[] {
    return [...this.#marks, this.#present()];
  }

  #present(): StateMark {
    const { appliedIndex: index, stateHash: hash } = this.#options.projection;
    return { index, hash };
  }

  /**
   * A member that is too old for the level does not know the request. It may still be linked, if it
   * was met before this node had heard of the level.
   */
  #compare(): void {
    const { host, id, levels, limits, projection, requests } = this.#options;
    if (projection.level < HISTORY_LEVEL) return;
    const marks = new Map<NodeId, readonly StateMark[]>();
    let underWay = 0;
    for (const { id: peer } of membersOf(host.configuration)) {
      if (peer === id || !levels.canApply(peer, HISTORY_LEVEL)) continue;
      const isSent = requests.send(
        peer,
        { type: "stateMarks" },
        {
          timeoutMs: limits.peerAnswerTimeoutMs,
          end: (answer) => {
            underWay--;
            if (answer?.type === "stateMarks") marks.set(peer, answer.marks);
            if (underWay === 0) this.#judge(marks.set(id, this.marks()));
          },
        },
      );
      if (isSent) underWay++;
    }
  }

  #judge(marks: ReadonlyMap<NodeId, readonly StateMark[]>): void {
    const { host, id } = this.#options;
    const voters = host.configuration.voters.map((voter) => voter.id);
    const comparisons = compareStates(marks, voters);
    const refuted = comparisons.find(({ agreed }) => agreed !== null && !agreed.includes(id));
    if (refuted !== undefined && isIn(refuted, id)) {
      this.#stopNode(refuted);
      return;
    }
    const latest = comparisons.findLast((comparison) => isIn(comparison, id));
    if (latest !== undefined) this.#note(latest);
  }

  #note(latest: Comparison): void {
    const before = this.#latest;
    this.#latest = latest;
    const text = ({ groups }: Comparison) => JSON.stringify(groups);
    if (latest.groups.length === 1) {
      if (before !== null && before.groups.length > 1) {
        this.#options.logger("info", describeComparison(latest));
      }
    } else if (before === null || text(before) !== text(latest)) {
      this.#options.logger("error", describeComparison(latest));
    }
  }

  /** The note comes first: whatever ends the process, its next start does not trust this state. */
  #stopNode({ agreed, index }: Comparison): void {
    const { id, log, onFailure, snapshots } = this.#options;
    const reason =
      `after entry ${index} the state of node ${id} differs from the one that ` +
      `${formatNodes(agreed ?? [])} agree on`;
    snapshots.distrust({ upTo: log.lastIndex, reason });
    onFailure(
      new FatalError("state_diverged", reason, {
        nextStep:
          "start the node again: it discards its state and log, and gets those of the others",
      }),
    );
  }
}

const isIn = ({ groups }: Comparison, id: NodeId): boolean =>
  groups.some((group) => group.includes(id));

/** For each entry after which at least two members are known: who agrees. Oldest first. */
export function compareStates(
  marks: ReadonlyMap<NodeId, readonly StateMark[]>,
  voters: readonly NodeId[],
): readonly Comparison[] {
  const byIndex = new Map<LogIndex, Map<string, Set<NodeId>>>();
  for (const [node, ofNode] of marks) {
    for (const { hash, index } of ofNode) {
      const byHash = byIndex.get(index) ?? new Map<string, Set<NodeId>>();
      byIndex.set(index, byHash.set(hash, (byHash.get(hash) ?? new Set()).add(node)));
    }
  }
  // One voter alone is no majority of anything: a learner could not tell which of both is wrong.
  const needed = Math.max(2, majority(voters.length));
  const comparisons = [...byIndex].map(([index, byHash]) => {
    const groups = [...byHash.values()].map((nodes) => [...nodes].sort((a, b) => a - b));
    groups.sort((a, b) => (a[0] ?? 0) - (b[0] ?? 0));
    const isAgreed = (group: readonly NodeId[]) =>
      group.filter((node) => voters.includes(node)).length >= needed;
    return { index, groups, agreed: groups.find(isAgreed) ?? null };
  });
  return comparisons
    .filter(({ groups }) => groups.flat().length > 1)
    .sort((a, b) => a.index - b.index);
}

/** What was found, in one sentence. */
export function describeComparison({ agreed, groups, index }: Comparison): string {
  const members = formatNodes(groups.flat().sort((a, b) => a - b));
  if (groups.length === 1) return `after entry ${index}, ${members} have the same state`;
  const others = groups.filter((group) => group !== agreed).flat();
  return agreed === null
    ? `after entry ${index}, ${members} have different states, and no majority agrees: some of ` +
        "them answer wrongly"
    : `after entry ${index}, ${formatNodes(others)} had another state than the majority`;
}
