/**
 * Checks the age that a stale read reports: the node must have everything that was committed that
 * long before the read. The age starts when the leader's message arrives (see `RoundClock`), so the
 * message's transit time is measured here and added.
 */
import { raftKinds } from "../../../src/codec/messages";
import { type LogIndex, logIndex } from "../../../src/model/types";
import type { SimulatedCluster } from "../../../src/simulation/cluster/cluster";
import type { GlobalState } from "../../../src/simulation/invariants/global-state";
import type { ClusterObserver, SimulatedNode } from "../../../src/simulation/node/node";
import type { SentMessage } from "../../../src/simulation/node/observer";
import { roundOf } from "../invariants/numeric-keys";

/** Times closer than this are equal, because the clock counts whole microseconds. */
const INSTANT_MS = 0.0005;

export class Freshness {
  readonly #cluster: SimulatedCluster;
  readonly #globalState: GlobalState;
  /** Each advance of the commit index, in time order. */
  readonly #commits: { readonly atMs: number; readonly index: LogIndex }[] = [];
  /** When the first message of a round was sent to a node, by term, round and receiver. */
  readonly #sentMs = new Map<number, number>();
  /** The longest transit time of a round's first message to each running process. */
  readonly #inFlightMs = new Map<SimulatedNode, number>();

  constructor(cluster: SimulatedCluster, globalState: GlobalState) {
    this.#cluster = cluster;
    this.#globalState = globalState;
  }

  readonly observer: ClusterObserver = {
    onEvent: () => {
      const index = this.#globalState.committedIndex;
      if (index > (this.#commits.at(-1)?.index ?? 0)) {
        this.#commits.push({ atMs: this.#cluster.clock.nowMs, index });
      }
    },
    onBooted: (node) => this.#inFlightMs.delete(node),
    onSent: (_, sent) => this.#onSent(sent),
    onChanged: (node, { currentTerm, leaderRound, leadership }, before) => {
      const isNew = leaderRound !== before?.leaderRound || currentTerm !== before.currentTerm;
      if (leadership !== null || !isNew) return;
      const sentMs = this.#sentMs.get(roundOf(currentTerm, leaderRound, node.id));
      if (sentMs === undefined) return;
      const known = this.#inFlightMs.get(node) ?? 0;
      this.#inFlightMs.set(node, Math.max(known, this.#cluster.clock.nowMs - sentMs));
    },
  };

  /**
   * Returns the minimum index for a node that reports an age of `ageMs`. Commits at the exact start
   * of that age are excluded, because a single-voter leader can confirm a round, send it and commit
   * more in one turn.
   */
  owed(node: SimulatedNode, ageMs: number): LogIndex {
    const inFlightMs = this.#inFlightMs.get(node) ?? 0;
    const atMs = this.#cluster.clock.nowMs - ageMs - inFlightMs;
    const before = this.#commits.findLast((commit) => commit.atMs < atMs - INSTANT_MS);
    return before?.index ?? logIndex(0);
  }

  #onSent(sent: SentMessage): void {
    if (sent.kind !== raftKinds.AppendEntries || sent.decoded.kind !== "raft") return;
    const { message } = sent.decoded;
    if (message.type !== "AppendEntries") return;
    const key = roundOf(message.term, message.round, sent.to);
    if (!this.#sentMs.has(key)) this.#sentMs.set(key, this.#cluster.clock.nowMs);
  }
}
