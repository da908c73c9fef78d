/** The interface through which scenarios start, inspect and stop a product. */
import { within } from "../../test/cluster/harness/deadline";

export interface Peer {
  /** The IDs of its processes. Throws if one has exited. */
  readonly pids: readonly number[];
  /** Starts its processes, and resolves once it accepts writes. */
  start(): Promise<void>;
  /** Kills all processes. The caller removes the data. */
  stop(): Promise<void>;
  /** Returns the current term, or 0 for a product without elections. */
  term(): Promise<number>;
}

const CHECK_INTERVAL_MS = 1_000;

/** Throws if a process exits before `work` is done. Clients would retry for minutes instead. */
export async function whileRunning<Result>(
  peer: Pick<Peer, "pids">,
  work: Promise<Result>,
  intervalMs = CHECK_INTERVAL_MS,
): Promise<Result> {
  const done = work.then((result) => ({ result }));
  for (;;) {
    const outcome = await within(intervalMs, done);
    if (outcome !== null) return outcome.result;
    // The getter throws, with the end of the log.
    void peer.pids;
  }
}
