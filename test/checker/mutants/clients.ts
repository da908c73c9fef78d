/** Bugs that hurt a client although it can reach a healthy majority. */
import { ReplicationLag } from "../../../src/actors/health/replication-lag";
import { BatchStream } from "../../../src/client/batching/batch-stream";
import { Batches } from "../../../src/client/batching/batches";
import { PendingBatch } from "../../../src/client/batching/pending-batch";
import { Calls } from "../../../src/client/calls/calls";
import { RetryState } from "../../../src/client/calls/retry-state";
import type { Call } from "../../../src/client/http/call";
import { clientError } from "../../../src/client/http/error-mapping";
import { isClientError } from "../../../src/client/model/errors";
import { Subscription } from "../../../src/client/subscriptions/subscription";
import { textToKey } from "../../../src/model/key";
import { NO_LEASE } from "../../../src/model/types";
import { isStreaming } from "../../support/client-tuning";
import { LEASE_KEPT, RESPONSES, WATCH_ADVANCES } from "../check-names";
import { checkClientFailover, type NodeFailure } from "../liveness/client-progress";
import { sendByRest, txnOf } from "../workloads/key-apis";
import { type Mutant, replace } from "./mutant";
import type { Script } from "./script";

const failingOver = (failure: NodeFailure, keepsStartingWatches = false): Script => ({
  seedsMax: 1,
  play({ kit, run }) {
    kit.until(() => kit.nodes.every((node) => run.past.isKeptOn(node)));
    checkClientFailover(run, kit.nodes, failure, keepsStartingWatches);
  },
});

/** A batch is applied but its response is lost. One call gives up, and two are retried. */
const retryingInPart: Script = {
  seedsMax: 1,
  play({ kit, run }) {
    kit.until(() => kit.nodes.every((node) => run.past.isKeptOn(node)));
    const host = run.keyClients.hostFor(0);
    const requests = [200, 3000, 3000].map((timeoutMs, id) => {
      const value = { kind: "text", text: `v${id}` } as const;
      const put = { op: "put", key: textToKey("key"), lease: NO_LEASE, value } as const;
      return { id, timeoutMs, txn: txnOf({ ...put, wantsPrevious: false }) };
    });
    host.cut(run.cluster.first, ["toClient"]);
    run.keyClients.sendTogether(host, run.cluster.first, requests);
    run.cluster.run(3000);
    run.keyClients.checkWrittenOnce();
  },
};

/** A write on a batch stream is applied, but the stream breaks, and no retry gets through. */
const losingTheStream: Script = {
  seedsMax: 1,
  play({ kit, run }) {
    const { cluster, keyClients, programs } = run;
    kit.until(() => kit.nodes.every((node) => run.past.isKeptOn(node)));
    const host = programs.network.addHost("streamer", { streamsBatches: true });
    const value = { kind: "text", text: "streamed" } as const;
    const put = { op: "put", key: textToKey("key"), lease: NO_LEASE, value } as const;
    const txn = txnOf({ ...put, wantsPrevious: false });
    programs.runOn(host, async () => {
      const client = programs.client(host, cluster.first);
      while (!isStreaming(client)) await client.get("key");
      programs.network.isListening = () => false;
      await keyClients.check("streamer", txn, () => sendByRest(client, txn, 450));
    });
    const { isListening } = programs.network;
    cluster.run(3000);
    programs.network.isListening = isListening;
    keyClients.checkWrittenOnce();
  },
};

const NOT_APPLIED = { detail: "timed out", outcome: "not_applied", retryable: true } as const;

export const clientMutants: readonly Mutant[] = [
  {
    id: "renewal-never-fails-over",
    bug: "A renewal that times out is not tried elsewhere, and the next one uses the same node.",
    source: "ours: clients of a follower that was cut off lost their locks",
    caughtBy: [LEASE_KEPT],
    patches: (countCall) => [
      replace(RetryState.prototype, "maySucceedElsewhere", () => () => false),
      replace<Calls["run"]>(
        Calls.prototype,
        "run",
        (run) =>
          function (this: Calls, call, options) {
            return run
              .bind(this)(call, options)
              .catch((error) => {
                countCall();
                if (error.facts?.endpoint) this.endpoints.moveTo(error.facts.endpoint);
                throw error;
              });
          },
      ),
    ],
    script: failingOver("isolated"),
  },
  {
    id: "stuck-node-sends-progress",
    bug: "A node that applies nothing keeps sending progress, so its watches miss changes.",
    source: "ours: a follower with a full disk",
    caughtBy: [WATCH_ADVANCES],
    patches: (countCall) => [
      replace(ReplicationLag.prototype, "isLagging", () => () => {
        countCall();
        return false;
      }),
    ],
    script: failingOver("fullDisk"),
  },
  {
    id: "moves-without-leader",
    bug: "A watch moves to a new connection at a cut-off node, which restarts its idle timeout.",
    source: "ours: a mirror kept its old values while its client started other watches",
    caughtBy: [WATCH_ADVANCES],
    patches: (countCall) => [
      replace(Subscription.prototype, "mayTakeOver", () => (event: string) => {
        countCall();
        return event !== "end" && event !== "overflow";
      }),
    ],
    script: failingOver("isolated", true),
  },
  {
    id: "batch-retried-without-keys",
    bug: "The part of a batch that is retried is sent without its idempotency keys.",
    source: "ours",
    caughtBy: [RESPONSES],
    patches(countCall) {
      const sent = new WeakSet();
      const withoutKey = <Data>(call: Call<Data>): Call<Data> => {
        countCall();
        const fields = call.batched?.encode()?.replace(/,"idempotency_key":.*$/, "") ?? null;
        return { ...call, batched: { lane: "write", avoidsUrl: false, encode: () => fields } };
      };
      return [
        replace<Batches["send"]>(
          Batches.prototype,
          "send",
          (send) =>
            function (this: Batches, attempt) {
              const call = sent.has(attempt.call) ? withoutKey(attempt.call) : attempt.call;
              sent.add(attempt.call);
              return send.bind(this)({ ...attempt, call });
            },
        ),
      ];
    },
    script: retryingInPart,
  },
  {
    id: "missing-outcome-not-applied",
    bug: "An operation whose outcome is missing from a batch's response counts as not applied.",
    source: "ours",
    caughtBy: [RESPONSES],
    patches: (countCall) => [
      replace<PendingBatch["watch"]>(
        PendingBatch.prototype,
        "watch",
        (watch) =>
          function (this: PendingBatch, onGivenUp) {
            for (const attempt of Reflect.get(this, "entries")) {
              const { settle, tried } = attempt;
              attempt.settle = (result: unknown) => {
                if (!isClientError(result, "no_answer")) return settle(result);
                countCall();
                settle(clientError("timeout", tried, NOT_APPLIED));
              };
            }
            watch.call(this, onGivenUp);
          },
      ),
    ],
    script: retryingInPart,
  },
  {
    id: "lost-stream-not-applied",
    bug: "The operations on a batch stream that breaks count as not applied.",
    source: "ours",
    caughtBy: [RESPONSES],
    patches: (countCall) => [
      replace<BatchStream["fail"]>(
        BatchStream.prototype,
        "fail",
        (fail) =>
          function (this: BatchStream) {
            countCall();
            fail.call(this, (tried) => clientError("timeout", tried, NOT_APPLIED));
          },
      ),
    ],
    script: losingTheStream,
  },
];
