/** A product-independent description of a load. */

/** Default value size. */
export const VALUE_BYTES = 256;

/** The keys that a load accesses. */
export type KeyChoice =
  /** Keys that have never been used, in this run or another. */
  | { readonly kind: "new" }
  /** One of the keys that `Peer.fill` has set. */
  | { readonly kind: "present"; readonly count: number };

/** A closed loop: each client sends its next request when it receives a response. */
export interface Load {
  readonly connections: number;
  readonly seconds: number;
  /** The initial seconds in which clients connect. `steadyPerSecond` excludes them. */
  readonly rampUpSeconds?: number;
  /** Percentage of requests that are sets. The rest are gets. */
  readonly setPercent: number;
  readonly valueBytes: number;
  readonly keys: KeyChoice;
  /** Whether gets read local state without confirming it with a quorum. */
  readonly isStale: boolean;
  /** Which of the peer's nodes the clients are connected to. */
  readonly target: "leader" | "follower";
}

/** The default load: sets of new keys through the leader. */
export const setsOfNewKeys: Load = {
  connections: 64,
  seconds: 5,
  setPercent: 100,
  valueBytes: VALUE_BYTES,
  keys: { kind: "new" },
  isStale: false,
  target: "leader",
};

/** The load generator's results. `requests` excludes refused and broken requests. */
export interface LoadReport {
  readonly seconds: number;
  /** Number of successful requests. */
  readonly requests: number;
  /** Requests per second after `rampUpSeconds`, where a load has them. */
  readonly steadyPerSecond?: number;
  /** Number of responses with a status of 400 or above. */
  readonly refused: number;
  /** Number of connection errors and timeouts. */
  readonly broken: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** Null if the generator does not report it. */
  readonly p999Ms: number | null;
  /** CPU time used by the load generator. */
  readonly clientCpuSeconds: number;
}
