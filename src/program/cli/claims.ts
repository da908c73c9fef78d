/**
 * Finds the priorities of active jobs, for `export` and `rollback`.
 *
 * A claim stores its priority, unless a worker of 0.14.0 has taken a delayed job with a `move`.
 * But one revision before the claim, the job was among the first of its folder, and its position
 * there has the priority.
 */
import { isClientError, type KeyValue } from "../../client/index";
import { queueKey, splitState } from "../../model/queue/keys";
import { priorityOf } from "../../model/queue/positions";
import type { Context } from "./context";
import {
  asStates,
  type JobState,
  type ReleasedState,
  type ReleasedStates,
  releasedState,
} from "./restored-jobs";

/** One transaction claims fewer jobs than this. */
const HEAD_KEYS = 256;

export type Claim = JobState<KeyValue>;

/** Returns the ways in which a key can be a claim, in a queue that lies wholly under `prefix`. */
export const asClaims = (item: KeyValue, prefix: string): Claim[] =>
  item.key_encoding === undefined && item.key.includes("/active/")
    ? asStates(item).filter(
        ({ folder, queue }) => folder === "active" && `${queue}/`.startsWith(prefix),
      )
    : [];

/** Returns the state that releases each job with a priority, by the key of its claim. */
export async function releaseWithPriorities(
  context: Context,
  claims: readonly Claim[],
): Promise<ReleasedStates> {
  const released = new Map<string, ReleasedState>();
  const groups = Map.groupBy(claims, ({ item, queue }) => `${item.mod_revision}/${queue}`);
  for (const group of groups.values()) {
    const positions = await readPositions(context, group);
    for (const claim of group) {
      const position = positions.get(claim.id);
      if (position === undefined || priorityOf(position) === 0) continue;
      released.set(claim.key, releasedState(claim, claim.item.value, position));
    }
  }
  return released;
}

/** Returns where the jobs of one transaction's claims have waited, by their IDs. */
async function readPositions({ client, signal }: Context, claims: readonly Claim[]) {
  const positions = new Map<string, string>();
  const [first] = claims;
  if (first === undefined || first.item.mod_revision === 1) return positions;
  const range = { revision: first.item.mod_revision - 1, limit: HEAD_KEYS, keysOnly: true, signal };
  try {
    for (const folder of ["ready", "delayed"] as const) {
      const prefix = queueKey(first.queue, folder, "");
      for (const { key } of (await client.page({ ...range, prefix: `${prefix}0` })).items) {
        const [position = "", id] = splitState(folder, key.slice(prefix.length)) ?? [];
        if (id !== undefined) positions.set(id, position);
      }
      if (claims.every(({ id }) => positions.has(id))) break;
    }
  } catch (error) {
    if (!isClientError(error, "compacted")) throw error;
  }
  return positions;
}
