/** A run as data: its settings and its timed actions. The same plan always has the same trace. */

/** The safety rules that can be switched off. See `switches.ts`. */
export const SWITCHES = ["vote-once", "compare-logs", "sync-first", "own-term"] as const;
export type Switch = (typeof SWITCHES)[number];

export const NODE_ACTIONS = [
  "kill",
  "restart",
  "pause",
  "resume",
  "slow-disk",
  "fast-disk",
  "snapshot",
  "isolate",
] as const;

/** Something that the reader does to the cluster. Nodes are identified by their IDs. */
export type ClusterAction =
  | { readonly kind: (typeof NODE_ACTIONS)[number]; readonly node: number }
  | { readonly kind: "cut" | "connect"; readonly node: number; readonly peer: number }
  | { readonly kind: "write"; readonly node: number; readonly key: string; readonly value: string }
  | { readonly kind: "read"; readonly node: number; readonly key: string }
  | { readonly kind: "heal" | "add" };

/** `next` presses the button that a lesson waits for. */
export type Action = ClusterAction | { readonly kind: "next" };

export interface TimedAction {
  /** The action follows all events that are due by this virtual time. */
  readonly atUs: number;
  readonly action: Action;
}

export interface Plan {
  readonly seed: number;
  readonly nodes: 3 | 5;
  readonly switchedOff: readonly Switch[];
  /** The ID of the lesson that guides the run, or null. */
  readonly lesson: string | null;
  /** In the order of their times. */
  readonly actions: readonly TimedAction[];
}

export const DEFAULT_PLAN: Plan = { seed: 3, nodes: 3, switchedOff: [], lesson: null, actions: [] };

export const US_PER_MS = 1000;
/** These limits bound the memory of a run, and the time that a replay takes. */
export const RUN_US_MAX = 300_000_000;
export const ACTIONS_MAX = 300;
export const NODES_MAX = 5;
export const SEED_MAX = 999_999_999;
/** The keys and values that the reader can use. They fit a log cell and need no escaping. */
export const WORD = /^\w{1,8}$/;

/** A link or an action that the playground rejects. The message is for the reader. */
export class PlanError extends Error {
  override readonly name = "PlanError";
}
