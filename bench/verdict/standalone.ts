/** Balsa's standalone targets for data growth, recovery time and behavior under stress. */
import { slope } from "../statistics";
import type { Figures } from "./figures";
import type { Target } from "./target";

type Limit = Pick<Target, "wanted" | "limit" | "unit">;
const times = (wanted: Limit["wanted"], limit: number): Limit => ({ unit: "times", wanted, limit });
const target = (claim: string, limit: Limit, measured: Target["measured"]): Target => ({
  claim,
  ...limit,
  isGoal: false,
  measured,
});

const recoveries = (figures: Figures) => figures.points("recovery", "entries", "recoveryS");

/** Minimum number of log lengths for a meaningful fit. */
const LENGTHS_MIN = 3;

/** Uses the slope, which excludes the process's startup time. */
function recoveredPerSecond(figures: Figures): number | null {
  const points = recoveries(figures);
  if (points.length < LENGTHS_MIN) return null;
  const secondsPerEntry = slope(points);
  return secondsPerEntry > 0 ? 1 / secondsPerEntry : null;
}

/** Returns the cost per entry in a long log relative to a short one. 1 means linear. */
function recoveryNonlinearity(figures: Figures): number | null {
  const points = recoveries(figures);
  if (points.length < LENGTHS_MIN) return null;
  const middle = Math.floor(points.length / 2);
  const [short, long] = [slope(points.slice(0, middle + 1)), slope(points.slice(middle))];
  return short > 0 ? long / short : null;
}

const growth = { scenario: "growth", variant: "last" } as const;
const slowDisk = { scenario: "slow-disk", metric: "ratePerSecond" } as const;
const peak = { scenario: "overload", variant: "first" } as const;
const overload = { scenario: "overload", variant: "last" } as const;

const securedSets = (connections: number): Target => {
  const sets = { scenario: "secured", metric: "ratePerSecond" } as const;
  const claim = `sets with TLS and a token, relative to plaintext, concurrency ${connections}`;
  return target(claim, times("at least", 0.85), (figures) =>
    figures.ratio(
      { ...sets, variant: `${connections}, secured` },
      { ...sets, variant: `${connections}, plain` },
    ),
  );
};

export const standaloneTargets: readonly Target[] = [
  ...[1, 64, 256].map(securedSets),
  target("sets with the most keys, relative to the fewest", times("at least", 0.9), (figures) =>
    figures.ratio(
      { ...growth, metric: "ratePerSecond" },
      { ...growth, metric: "ratePerSecond", variant: "first" },
    ),
  ),
  target("memory per node with the most keys, against etcd", times("at most", 2), (figures) =>
    figures.ratio(
      { ...growth, metric: "bytesPerNode" },
      { ...growth, metric: "bytesPerNode", peer: "etcd" },
    ),
  ),
  target(
    "log replay rate during recovery",
    { unit: "entries/s", wanted: "at least", limit: 200_000 },
    recoveredPerSecond,
  ),
  target(
    "replay time per entry, long log relative to short log",
    times("at most", 1.25),
    recoveryNonlinearity,
  ),
  target(
    "longest wait of a read beside a large request",
    { unit: "ms", wanted: "at most", limit: 50 },
    (figures) => figures.largest("large-requests", "waitMs"),
  ),
  target("failover, median", { unit: "ms", wanted: "at most", limit: 100 }, (figures) =>
    figures.median({ scenario: "failover", variant: "kill -9", metric: "failoverMs" }),
  ),
  target("sets with a slow follower, relative to none", times("at least", 0.95), (figures) =>
    figures.ratio({ ...slowDisk, variant: "a follower's" }, { ...slowDisk, variant: "none" }),
  ),
  target(
    "slow disk warnings logged by the leader",
    { unit: "lines", wanted: "at least", limit: 1 },
    (figures) => figures.median({ ...slowDisk, variant: "the leader's", metric: "slowSyncsTold" }),
  ),
  target("sets under overload, relative to the peak", times("at least", 0.9), (figures) =>
    figures.ratio({ ...overload, metric: "ratePerSecond" }, { ...peak, metric: "ratePerSecond" }),
  ),
  // Measured by the probe clients. A rejection must arrive before their timeout.
  target(
    "rejection latency under overload, p99",
    { unit: "ms", wanted: "at most", limit: 1_000 },
    (figures) => figures.median({ ...overload, metric: "refusalP99Ms" }),
  ),
  target(
    "elections under overload",
    { unit: "elections", wanted: "at most", limit: 0 },
    (figures) => figures.median({ ...overload, metric: "elections" }),
  ),
];
