/** The states and times of a node's conditions that the incident report relies on. */

/** The state of a machine that changes too often for each change to be recorded. */
export const FLAPPING = "flapping";

/** The states of the machine `disk`. */
export type DiskState = "ok" | "slow" | "stalled" | "reserve" | "full";

/** The quota counts as full for this long after it has rejected a write. */
export const REJECTION_HOLD_MS = 2_000;
/** The interval at which a node samples its conditions. */
export const STALL_SAMPLE_MS = 500;
