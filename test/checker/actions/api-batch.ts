import type { Txn } from "../../../src/model/txn";
import { type ActionKind, drawTarget, type Target } from "../scenario";
import { fitsRest } from "../workloads/key-apis";
import { type ApiRequestParams, apiRequest, txnFor } from "./api-request";

interface Params {
  readonly node: Target;
  readonly calls: readonly Omit<ApiRequestParams, "node" | "via">[];
}

const CALLS_MAX = 6;
/** Written values contain an ID. Those of calls in batches lie above those of all actions. */
const idOf = (action: number, position: number) => 30_000 + action * CALLS_MAX + position;

/** One REST client starts several calls at once, which it gathers into batches. */
export const apiBatch: ActionKind<Params> = {
  name: "API batch",
  group: "client",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    calls: Array.from({ length: random.whole(3, CALLS_MAX) }, (_, position) => {
      const { node, via, ...call } = apiRequest.draw(random, plan);
      // The first two always share a batch. Where nodes forget idempotency keys within seconds, a
      // delayed retry may be applied twice, so only the session writers write in batches there.
      if (plan.setup.isForgetful) return { ...call, call: "get" as const };
      return position < 2 ? { ...call, call: "set" as const } : call;
    }),
  }),
  perform(run, { calls, node }, action) {
    const requests: { id: number; timeoutMs: number; txn: Txn }[] = calls.map((call, position) => {
      const id = idOf(action, position);
      return { id, timeoutMs: call.timeoutMs, txn: txnFor(run, call, id) };
    });
    const fitting = requests.filter(({ txn }) => fitsRest(txn));
    run.keyClients.sendTogether(run.keyClients.hostFor(action), run.target(node), fitting);
  },
};
