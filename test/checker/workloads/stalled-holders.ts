/**
 * Programs that use `lock` or `elect` on a starved machine. They stall when a response arrives, and
 * their work blocks the event loop between turns. Each step needs time left or an aborted signal.
 */
import { createClient } from "../../../src/client";
import type { Work } from "../../../src/client/coordination/locks";
import type { ClientRuntime } from "../../../src/client/http/runtime";
import { type ClientHost, endpointOf } from "../../../src/simulation/clients/client-network";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { HOLDER_NOTIFIED } from "../check-names";
import type { Run } from "../run";
import { ADMIN_TOKEN } from "./programs";

export interface StalledHolderOptions {
  readonly call: "lock" | "elect";
  /** How long it stalls on each of the first responses after its grant, as fractions of the TTL. */
  readonly stalls: readonly number[];
  readonly steps: number;
  readonly stepMs: number;
  /** Whether its packets are lost once it holds the lock. */
  readonly isCutOff: boolean;
}

const TTL_MS = 2000;
/** The signal aborts when a tenth of the TTL is left. A timer can be late by its minimum. */
const LEFT_MS_MIN = TTL_MS / 10 - 2;
/** On Node and Bun, a timer of 0 ms fires in a later turn than `setImmediate`. */
const TIMER_MS_MIN = 1;
/** Longer than nothing, so that overdue timers run first, and shorter than any new timer. */
const TURN_MS = 0.001;

export async function holdWithStalls(
  run: Run,
  host: ClientHost,
  { name, node }: { readonly name: string; readonly node: SimulatedNode },
  options: StalledHolderOptions,
): Promise<void> {
  const { cluster, heldLocks, leaseHolders } = run;
  const client = createClient({
    endpoints: [node, ...host.random.shuffled(cluster.nodes)].map(endpointOf),
    token: ADMIN_TOKEN,
    onEvent: () => {},
    surroundings: starvedRuntime(run, host, options.stalls),
  });
  const work: Work<void> = async (token, signal, key, lease) => {
    leaseHolders.relyOn(`0x${key.slice(name.length + 1)}`, () => lease.remainingMs());
    const release = heldLocks.hold({ key, token });
    if (options.isCutOff) for (const peer of cluster.nodes) host.cut(peer);
    for (let step = 0; step < options.steps && !signal.aborted; step++) {
      const leftMs = lease.remainingMs();
      if (leftMs < LEFT_MS_MIN) {
        cluster.violate(HOLDER_NOTIFIED, `${key} begins step ${step} with ${leftMs} ms left`);
      }
      await block(run, host, options.stepMs);
    }
    release();
  };
  await client[options.call](name, work, { ttlMs: TTL_MS });
}

function starvedRuntime(run: Run, host: ClientHost, stalls: readonly number[]): ClientRuntime {
  const { after, fetch } = host.surroundings;
  const pending = [...stalls];
  let hasRequested = false;
  return {
    ...host.surroundings,
    after: (delayMs, callback) => after(Math.max(TIMER_MS_MIN, delayMs), callback),
    async fetch(url, init) {
      const isLock = /\/v1\/(locks|elections)\//.test(url);
      const response = await fetch(url, init);
      hasRequested ||= isLock;
      const fraction = hasRequested ? pending.shift() : undefined;
      if (fraction === undefined) return response;
      // The whole response has arrived when the stall begins.
      const copy = new Response(await response.text(), response);
      await block(run, host, fraction * TTL_MS);
      return copy;
    },
  };
}

/** Blocks the event loop for `ms`, and continues after the timers that have become due. */
async function block({ cluster: { clock } }: Run, host: ClientHost, ms: number): Promise<void> {
  host.pause();
  await new Promise<void>((resume) => clock.schedule(ms, resume));
  host.resume();
  // Another pause can delay the turn, and make further timers due.
  for (let beganMs = Number.NEGATIVE_INFINITY; clock.nowMs - beganMs > 2 * TURN_MS;) {
    beganMs = clock.nowMs;
    await host.sleep(TURN_MS);
  }
}
