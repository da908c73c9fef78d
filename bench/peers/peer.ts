/** The interface through which scenarios start, inspect and stop a product. */

export interface Peer {
  /** The IDs of its processes. Throws if one has exited. */
  readonly pids: readonly number[];
  /** Starts on fresh data, and resolves once it accepts writes. */
  start(): Promise<void>;
  /** Kills all processes. The caller removes the data. */
  stop(): Promise<void>;
  /** Returns the current term, or 0 for a product without elections. */
  term(): Promise<number>;
}
