/** Makes simulated programs use shared streams, and move between them. */
import type { Client } from "../../../src/client";
import type { ClientHost } from "../../../src/simulation/clients/client-network";
import { shareAllStreams } from "../../support/client-tuning";
import type { Run } from "../run";

/** More than a client's connections per endpoint, so that the later ones force a merge. */
const EXTRA_WATCHES = 6;
const LIFETIME_MS = 1500;
const STEADY_GAP_MS = 500;

/** Calls `shareStreams` on about half of the hosts. */
export function maybeShareStreams(run: Run, host: ClientHost, connect: () => Client): Client {
  return host.random.fork("shares streams").chance(0.5)
    ? shareStreams(run, host, connect)
    : connect();
}

/**
 * Creates a client that sends all watches and lock waits on shared streams, and starts other
 * watches one by one. These move the program's own subscription to new connections.
 */
export function shareStreams(
  run: Run,
  host: ClientHost,
  connect: () => Client,
  gapMsMean = 60,
): Client {
  const random = host.random.fork("shared streams");
  const client = shareAllStreams(connect());
  const watchBriefly = async () => {
    const watch = client.watch({ key: "never written" });
    void host.sleep(LIFETIME_MS).then(() => watch.return());
    await watch.next();
  };
  run.programs.runOn(host, async () => {
    for (let count = 0; count < EXTRA_WATCHES; count++) {
      await host.sleep(random.exponential(gapMsMean));
      watchBriefly().catch(run.programs.tolerate);
    }
  });
  return client;
}

/**
 * Shares all streams of `client`, and starts watches until its host dies. They start at `from()`,
 * so even a node without a leader accepts them.
 */
export function keepStartingWatches(
  run: Run,
  host: ClientHost,
  client: Client,
  from: () => number | null,
): void {
  shareAllStreams(client);
  run.programs.runOn(host, async () => {
    for (; ; await host.sleep(STEADY_GAP_MS)) {
      const revision = from();
      if (revision === null) continue;
      const watch = client.watch({ key: "never written", from: Math.max(1, revision) });
      // They only cause moves, and may fail, for example at the node's limit of watches.
      watch.next().catch(() => {});
    }
  });
}
