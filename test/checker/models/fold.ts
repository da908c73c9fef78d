/**
 * Applies the committed log to a reference projection that is never restored from a snapshot. Every
 * node's state is compared with it, whether that state came from the log or from a snapshot.
 */

import {
  type ConfigurationEntry,
  type LogEntry,
  type LogIndex,
  logIndex,
  membersOf,
} from "../../../src/model/types";
import type { SimulatedCluster } from "../../../src/simulation/cluster/cluster";
import type { ClusterObserver } from "../../../src/simulation/node/node";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { type Origin, projectionOf, stateAt } from "../environment/old-directory";

export class Fold {
  readonly #projection: KvProjection;
  /** The state after each entry, starting with the origin. */
  readonly #states = new Map<LogIndex, string>();
  /** The configurations that follow the initial one. */
  readonly #configurations: ConfigurationEntry[] = [];

  constructor(
    private readonly cluster: SimulatedCluster,
    origin: Origin,
  ) {
    this.#projection = projectionOf(stateAt(origin, cluster.recipe.idempotencyLimits));
    // Nodes that join an old cluster start empty.
    for (const projection of [new KvProjection(), this.#projection]) this.#record(projection);
  }

  /** Takes each entry from the first node to apply it. State machine safety covers the others. */
  readonly observer: ClusterObserver = { onApplied: (_, entry) => this.#apply(entry) };

  /** Whether the projection matches the reference at its applied index. */
  isTrue(projection: KvProjection): boolean {
    return this.#states.get(projection.appliedIndex) === stateText(projection);
  }

  /** Returns the configurations up to the one in effect at `index`, oldest first. */
  configurationsAt(index: LogIndex): readonly ConfigurationEntry[] {
    const initial = { index: logIndex(0), configuration: this.cluster.founding.founders };
    return [initial, ...this.#configurations.filter((entry) => entry.index <= index)];
  }

  #record(projection: KvProjection): void {
    this.#states.set(projection.appliedIndex, stateText(projection));
  }

  #apply(entry: LogEntry): void {
    if (entry.index !== this.#projection.appliedIndex + 1) return;
    this.#projection.apply(entry);
    this.#record(this.#projection);
    const { configuration, index } = entry;
    if (configuration !== null) this.#configurations.push({ index, configuration });
  }
}

/** Canonical text of a state, including the time of its last entry. */
const stateText = ({ lastTimeMs, stateHash }: KvProjection): string => `${stateHash} ${lastTimeMs}`;

/** Canonical text of a configuration entry. */
export const configurationText = ({ configuration, index }: ConfigurationEntry): string => {
  const { learners, removed, voters } = configuration;
  const voting = voters.map(({ diskId, id }) => `${id} ${diskId}`);
  const nonVoting = learners.map(({ diskId, id, stays }) => `learner ${id} ${diskId} ${stays}`);
  const gone = removed.map(({ diskId, id }) => `removed ${id} ${diskId}`);
  const addresses = membersOf(configuration).map(({ peerAddress }) => peerAddress);
  return `${index} (${[...voting, ...nonVoting, ...gone].join(", ")} at ${addresses.join(", ")})`;
};
