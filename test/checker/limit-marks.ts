/** Coverage marks that show that the drawn limits are reached. */
import type { ClusterObserver } from "../../src/simulation/node/node";
import { bytesOf } from "./models/txn-model";
import type { Run } from "./run";
import { AMPLIFIED_OUTCOMES } from "./workloads/amplified-writes";
import { LIMIT_OUTCOMES } from "./workloads/key-clients";
import { LARGEST_VALUE_KEY } from "./workloads/limit-requests";

type Mark = (reach: () => void, run: Run) => ClusterObserver;

/** Marks an outcome of a client's request, in the runs that draw `limit`. */
const sometimesCounted =
  (limit: "quotaBytes" | "requestLimits", outcome: string): Mark =>
  (reach, { clients, scenario }) => {
    if (scenario.setup[limit] === undefined) return {};
    return {
      onEvent() {
        if (clients.ends.has(outcome)) reach();
      },
    };
  };

export const limitMarks: Readonly<Record<string, Mark>> = {
  ...Object.fromEntries(
    Object.values(LIMIT_OUTCOMES)
      .flatMap<string>(({ at, beyond }) => [at, beyond])
      .concat(Object.values(AMPLIFIED_OUTCOMES))
      .map((outcome) => [`a request was ${outcome}`, sometimesCounted("requestLimits", outcome)]),
  ),
  "the quota refused a write": sometimesCounted("quotaBytes", "out_of_space"),
  "a message filled half of a frame": (reach, { cluster }) => {
    const frameBytesMax = cluster.recipe.linkLimits?.frameBytesMax;
    if (frameBytesMax === undefined) return {};
    return {
      onSent(_, { bytes }) {
        if (2 * bytes.length > frameBytesMax) reach();
      },
    };
  },
  "a value filled a third of a snapshot block": (reach, { cluster, order }) => {
    const blockBytesMax = cluster.recipe.storeLimits.snapshotBlockBytesMax;
    if (blockBytesMax === undefined) return {};
    return {
      onChanged(_, { snapshot }, before) {
        if (snapshot === null || snapshot === before?.snapshot) return;
        const { value } = order.model.versionAt(LARGEST_VALUE_KEY, snapshot.lastIndex);
        if (value !== null && 3 * bytesOf(value) > blockBytesMax) reach();
      },
    };
  },
};
