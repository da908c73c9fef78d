/** Bugs by which a lock request on a paused node releases the lock that its retry holds. */
import { LockAttempt } from "../../../src/api/service/locks/attempt";
import { HISTORY_LEVEL } from "../../../src/model/levels";
import { endpointOf } from "../../../src/simulation/clients/client-network";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { HOLDER_KEEPS_ENTRY, PROGRESS } from "../check-names";
import type { HeldEntry } from "../workloads/held-locks";
import { type Mutant, replace } from "./mutant";
import type { Script, Stage } from "./script";

type HeaderValues = Readonly<Record<string, string>>;

const STEP_MS_MAX = 5000;
const KEYED = { "idempotency-key": "contender" };

/** A held lock, and the steps of a contender whose first attempt goes to a follower. */
function contend({ demand, kit, run }: Stage) {
  kit.until(() => (kit.leader().running?.projection.level ?? 0) >= HISTORY_LEVEL);
  const leader = kit.leader();
  const [follower = leader] = kit.others(leader);
  const send = (node: SimulatedNode, path: string, init: RequestInit) => {
    const response: { body?: HeldEntry & { readonly lease: string } } = {};
    run.programs.start("contender", async (host) => {
      const sent = host.surroundings.fetch(endpointOf(node) + path, { method: "POST", ...init });
      const received = await sent.catch(() => null);
      if (received?.ok) response.body = JSON.parse(await received.text());
    });
    return response;
  };
  const call = (path: string, init: RequestInit) => {
    const response = send(leader, path, init);
    demand(PROGRESS, () => response.body !== undefined, STEP_MS_MAX);
    return response.body ?? run.cluster.violate(PROGRESS, `${path} has failed`);
  };
  const holder = call("/v1/locks/job", { body: '{"ttl":"60s"}' });
  return {
    call,
    follower,
    send,
    untilEntries: (count: number) =>
      demand(PROGRESS, () => run.lockClients.entriesOf("job").length === count, STEP_MS_MAX),
    /** The retry gets the lock on the leader, and then the paused first attempt continues. */
    retryAndResume(body: string, headers: HeaderValues) {
      call(`/v1/locks/job?token=${holder.token}`, { method: "DELETE" });
      run.heldLocks.hold(call("/v1/locks/job?wait=300ms", { body, headers }));
      run.cluster.act(() => follower.resume());
      kit.run(2000);
    },
  };
}

/** The first attempt has no idempotency key, and its client disconnects while it is paused. */
const abandonedWait = (retryHeaders: HeaderValues): Script => ({
  seedsMax: 1,
  play(stage) {
    const { call, follower, retryAndResume, send, untilEntries } = contend(stage);
    const body = JSON.stringify({ lease: call("/v1/leases", { body: '{"ttl":"60s"}' }).lease });
    const gone = new AbortController();
    send(follower, "/v1/locks/job?wait=30s", { body, signal: gone.signal });
    untilEntries(2);
    stage.kit.run(100);
    stage.kit.pause(follower);
    stage.run.cluster.act(() => gone.abort());
    retryAndResume(body, retryHeaders);
  },
});

const abandonedRequestFreesLock: Mutant = {
  id: "abandoned-request-frees-lock",
  bug: "A request on a paused node withdraws the entry with which its retry holds the lock.",
  source: "ours, up to 0.11.0, and etcd 3.5.30",
  caughtBy: [HOLDER_KEEPS_ENTRY],
  script: abandonedWait({}),
  patches: (countCall) => [
    replace<() => boolean>(LockAttempt.prototype, "mayBeWithdrawn", () => () => {
      countCall();
      return false;
    }),
  ],
};

const keyedRetrySkipsRewrite: Mutant = {
  id: "keyed-retry-skips-rewrite",
  bug: "A retry with an idempotency key assumes that the first attempt had one too.",
  source: "ours, up to 0.13.0",
  caughtBy: [HOLDER_KEEPS_ENTRY],
  patches: (countCall) => [
    replace<(own: unknown) => boolean>(
      LockAttempt.prototype,
      "mayBeWithdrawn",
      (mayBeWithdrawn) =>
        function (this: { readonly hasIdempotencyKey: boolean }, own) {
          countCall();
          return !this.hasIdempotencyKey && mayBeWithdrawn.call(this, own);
        },
    ),
  ],
  script: abandonedWait(KEYED),
};

const timeoutRevokesSharedLease: Mutant = {
  id: "timeout-revokes-shared-lease",
  bug: "A request whose wait has timed out revokes the lease that it shares with its retry.",
  source: "ours, up to 0.13.0",
  caughtBy: [HOLDER_KEEPS_ENTRY],
  patches: (countCall) => [
    replace<() => boolean>(LockAttempt.prototype, "hasIdempotencyKey", () => () => {
      countCall();
      return false;
    }),
  ],
  // The follower pauses before it learns that its deletion of the entry is committed.
  script: {
    seedsMax: 1,
    play(stage) {
      const { follower, retryAndResume, send, untilEntries } = contend(stage);
      const body = '{"ttl":"60s"}';
      send(follower, "/v1/locks/job?wait=300ms", { body, headers: KEYED });
      untilEntries(2);
      untilEntries(1);
      stage.kit.pause(follower);
      retryAndResume(body, KEYED);
    },
  },
};

export const lockRetryMutants: readonly Mutant[] = [
  abandonedRequestFreesLock,
  keyedRetrySkipsRewrite,
  timeoutRevokesSharedLease,
];
