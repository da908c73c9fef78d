/** A healthy cluster applies a request at a limit, and definitely refuses one beyond it. */

import type { ClientHost } from "../../../src/simulation/clients/client-network";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { KEY_BYTES } from "../../../src/store/kv/memory-usage";
import { LIMITS_SERVED } from "../check-names";
import type { Run } from "../run";
import { type LimitRequest, limitTxn, SHAPES } from "../workloads/limit-requests";
import type { Via } from "../workloads/programs";
import { isQuotaFull } from "./quota-space";

/** Written values contain an ID. These lie above those of all actions and batches. */
const FIRST_ID = 1_000_000;

export type SentRequest = LimitRequest & { readonly via: Via };

/** In a scenario with request limits, sends one shape at its limit and beyond it. */
export function checkLimitsServed(
  run: Run,
  core: readonly SimulatedNode[],
  waitMsMax: number,
): void {
  const { isForgetful, requestLimits } = run.scenario.setup;
  if (requestLimits === undefined) return;
  const random = run.cluster.random.fork("limits served");
  const via = isForgetful ? "etcd" : random.pick(["rest", "etcd"] as const);
  const request = { shape: random.pick(SHAPES), valueKind: "text", via } as const;
  const { requestBytesMax, txnOperationsMax } = requestLimits;
  const isFull = isQuotaFull(run, 2 * requestBytesMax + txnOperationsMax * KEY_BYTES);
  demandDecisions(
    run,
    core,
    (isFull ? [1] : [0, 1]).map((excess) => ({ ...request, excess })),
    waitMsMax,
  );
}

/** Repeats each request, with new values, until it has succeeded or a limit has refused it. */
export function demandDecisions(
  { cluster, keyClients, programs }: Run,
  nodes: readonly SimulatedNode[],
  requests: readonly SentRequest[],
  waitMsMax: number,
): void {
  const waiting = [...requests];
  let id = FIRST_ID;
  const send = (host: ClientHost, request: SentRequest) => {
    const txn = limitTxn(request, keyClients.limits, ++id);
    const target = { node: host.random.pick(nodes), via: request.via, timeoutMs: 3000 };
    return keyClients.sendFrom(host, id, { ...target, txn, isUnique: true });
  };
  const host = programs.start("limit-writer", async (host) => {
    for (const request of requests) {
      while (!(await send(host, request).catch(programs.tolerate))) await host.sleep(100);
      waiting.shift();
    }
  });
  if (!cluster.runUntil(() => waiting.length === 0, waitMsMax)) {
    cluster.violate(LIMITS_SERVED, `${JSON.stringify(waiting[0])} is not, within ${waitMsMax} ms`);
  }
  host.kill();
}
