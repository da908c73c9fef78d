/** The range of `--leader-priority`. A leader transfers leadership to a voter with a higher one. */
export const LEADER_PRIORITY = { min: 1, default: 50, max: 100 } as const;
