/**
 * Global state: the truth about a cluster, independent of what its nodes believe. It records
 * the committed entries, every entry written at each index and term, and each term's leader.
 * Records are write-once, and the invariants compare the nodes with them.
 */

import { configurationOf, majority } from "../../machines/raft/context";
import type { RaftContext } from "../../machines/raft/types";
import {
  type Configuration,
  type ConfigurationEntry,
  type LogIndex,
  logIndex,
  type Member,
  type NodeId,
  type Term,
} from "../../model/types";
import type { SimulatedCluster } from "../cluster/cluster";
import type { ClusterObserver, SimulatedNode } from "../node/node";

/** An entry that some node has in its log. */
interface SeenEntry {
  readonly term: Term;
  readonly chain: number;
}

/** Entries that were committed in one term by the same voters. */
interface CommitRange {
  readonly term: Term;
  readonly voters: readonly Member[];
  lastIndex: LogIndex;
}

/** A configuration in some node's log. */
interface Appended extends ConfigurationEntry {
  readonly chain: number | undefined;
}

export class GlobalState {
  readonly leaders = new Map<Term, NodeId>();
  /** The last entry that each damaged disk may have lost. Quorum checks still count those. */
  readonly forgetful = new Map<NodeId, number>();
  /** The committed configurations. The last is in effect. */
  readonly configurations: ConfigurationEntry[] = [];
  readonly #cluster: SimulatedCluster;
  /** The last index of the snapshot that the founders started with, or 0. */
  readonly #baseIndex: number;
  /** Chain hashes of the committed entries after `#baseIndex`. */
  readonly #committed: number[] = [];
  /** The term and the voters of each commit. */
  readonly #committedIn: CommitRange[] = [];
  /** Every configuration that was ever appended, with its chain, by `#offsetOf` its index. */
  readonly #appended: Appended[][] = [];
  /** By index: one for each term that the index was ever written under. */
  readonly #seenEntries = new Map<LogIndex, SeenEntry[]>();

  constructor(cluster: SimulatedCluster, baseIndex = 0) {
    this.#baseIndex = baseIndex;
    this.#cluster = cluster;
  }

  /** The last committed entry. */
  get committedIndex(): LogIndex {
    return logIndex(this.#baseIndex + this.#committed.length);
  }

  /** undefined where nothing is committed. */
  committedChain(index: LogIndex): number | undefined {
    return index <= this.#baseIndex ? 0 : this.#committed[this.#offsetOf(index)];
  }

  /**
   * Records the leader's entries up to `index` as committed. A leader that was paused may commit
   * entries that its successors have already committed.
   */
  commit(leader: SimulatedNode, context: RaftContext, index: LogIndex): void {
    if (index <= this.committedIndex) return;
    const term = context.currentTerm;
    const { voters } = configurationOf(context);
    const before = this.configurations.at(-1)?.index ?? -1;
    const fresh = context.configurations.filter((entry) => entry.index <= index);
    this.configurations.push(...fresh.filter((entry) => entry.index > before));
    for (let next = this.committedIndex + 1; next <= index; next++) {
      this.#committed.push(leader.witness.chainAt(logIndex(next)) ?? Number.NaN);
    }
    const commitRange = this.#committedIn.at(-1);
    const { committedIndex: lastIndex } = this;
    if (commitRange?.term === term && commitRange.voters === voters)
      commitRange.lastIndex = lastIndex;
    else this.#committedIn.push({ term, voters, lastIndex });
  }

  /** The last entry that a leader of an earlier term has committed. */
  committedBefore(term: Term): LogIndex {
    return (
      this.#committedIn.findLast((commitRange) => commitRange.term < term)?.lastIndex ?? logIndex(0)
    );
  }

  /** Returns the voters at the time an entry was committed, or null if it is uncommitted. */
  votersOf(index: LogIndex): readonly Member[] | null {
    return this.#committedIn.find(({ lastIndex }) => lastIndex >= index)?.voters ?? null;
  }

  /** The last committed configuration; null before the first commit. */
  get configuration(): Configuration | null {
    return this.configurations.at(-1)?.configuration ?? null;
  }

  /** Configurations that are not committed, and that some of these nodes may have in their logs. */
  pendingOf(nodes: readonly SimulatedNode[]): readonly Configuration[] {
    return this.#appended
      .slice(this.#committed.length)
      .flat()
      .filter(({ chain, index }) => nodes.some(({ witness }) => witness.chainAt(index) === chain))
      .map(({ configuration }) => configuration);
  }

  /** Returns the latest configuration on a node's disk, even if the node is down, or null. */
  configurationOn({ witness }: SimulatedNode): Configuration | null {
    const found = this.#appended
      .slice(0, Math.max(0, witness.durableIndex - this.#baseIndex))
      .flat()
      .findLast(({ chain, index }) => witness.chainAt(index) === chain);
    return found?.configuration ?? null;
  }

  readonly observer: ClusterObserver = {
    onAppended: ({ witness }, entries) => {
      for (const { configuration, index } of entries) {
        if (configuration === null) continue;
        const chain = witness.chainAt(index);
        const known = this.#appended[this.#offsetOf(index)] ?? [];
        this.#appended[this.#offsetOf(index)] = known;
        if (known.some((one) => one.chain === chain)) continue;
        known.push({ chain, configuration, index });
      }
    },
  };

  /** Whether a node's log holds everything committed up to `index`. */
  holdsCommitted(node: SimulatedNode, index: LogIndex): boolean {
    return node.witness.chainAt(index) === this.committedChain(index);
  }

  /** The chain first seen under this index and term; a new pair is remembered. */
  sight(index: LogIndex, seenEntry: SeenEntry): SeenEntry | null {
    const known = this.#seenEntries.get(index);
    if (known === undefined) {
      this.#seenEntries.set(index, [seenEntry]);
      return null;
    }
    const same = known.find(({ term }) => term === seenEntry.term);
    if (same === undefined) known.push(seenEntry);
    return same ?? null;
  }

  /** Whether the disks of a majority of these voters hold the log that has this chain. */
  isOnQuorum(voters: readonly Member[], index: LogIndex, chain: number | undefined): boolean {
    let holders = 0;
    for (const { id } of voters) {
      const witness = this.#cluster.witnessOf(id);
      if (witness === null) continue;
      if (index <= (this.forgetful.get(id) ?? -1)) holders++;
      else if (witness.durableIndex >= index && witness.chainAt(index) === chain) holders++;
    }
    return holders >= majority(voters.length);
  }

  #offsetOf(index: LogIndex): number {
    return index - this.#baseIndex - 1;
  }
}
