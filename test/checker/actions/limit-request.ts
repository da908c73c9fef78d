import type { Seeded } from "../../../src/simulation/runtime/seeded";
import { SCALED_CEILINGS } from "../draw-limits";
import { type Action, type ActionKind, drawTarget, type Plan, type Target } from "../scenario";
import { type AmplifiedWrite, startAmplifiedWrite } from "../workloads/amplified-writes";
import { clearingTxn, type LimitRequest, limitTxn, SHAPES } from "../workloads/limit-requests";
import type { Via } from "../workloads/programs";

interface Params {
  readonly via: Via;
  readonly node: Target;
  readonly request: LimitRequest | AmplifiedWrite | "clear";
  readonly timeoutMs: number;
}

/** A client sends a write that is at a limit, or one byte or operation away from it. */
export const limitRequest: ActionKind<Params> = {
  name: "limit request",
  group: "client",
  draw: (random, plan) => ({
    // Where nodes forget idempotency keys within seconds, a delayed retry may be applied twice.
    via: plan.setup.isForgetful ? "etcd" : random.pick(["rest", "etcd"] as const),
    node: drawTarget(random, plan),
    request: random.chance(0.15)
      ? "clear"
      : {
          // Two large versions of one key make the largest snapshot block.
          shape: random.chance(0.25) ? "value" : random.pick(SHAPES),
          excess: random.pick([-1, 0, 0, 0, 1, 1]),
          valueKind: random.pick(["text", "bytes"] as const),
        },
    timeoutMs: random.pick([1000, 3000]),
  }),
  perform(run, { node, request, ...rest }, id) {
    const { keyClients } = run;
    if (request !== "clear" && "amplifies" in request) {
      startAmplifiedWrite(run, run.target(node), request, id);
      return;
    }
    const txn = request === "clear" ? clearingTxn(id) : limitTxn(request, keyClients.limits, id);
    keyClients.send(id, { ...rest, node: run.target(node), txn, isUnique: true });
  },
};

const BURSTS = 3;
const BURST_REQUESTS = 4;

/** Draws the requests of a run with request limits. They come in bursts, to fill the windows. */
export function drawLimitRequests(
  random: Seeded,
  { id, setup }: Plan,
  durationMs: number,
): Action[] {
  if (setup.requestLimits === undefined) return [];
  const startsMs = Array.from({ length: BURSTS }, () => random.between(0, durationMs - 100));
  const timesMs = startsMs.flatMap((startMs) =>
    Array.from({ length: BURST_REQUESTS }, () => Math.round(startMs + random.pick([0, 0, 5, 50]))),
  );
  const actions = timesMs.map((atMs, position) => {
    const params = limitRequest.draw(random, { setup, id: id + position });
    return { id: id + position, atMs, kind: limitRequest.name, params };
  });
  // With fewer operations, a session needs too many writes to exceed a block.
  const hasLargeResults = setup.requestLimits.txnOperationsMax === SCALED_CEILINGS.txnOperationsMax;
  const fillsSession = hasLargeResults && random.fork("session").chance(0.5);
  const kinds: AmplifiedWrite["amplifies"][] = ["tags", "tags"];
  if (fillsSession) kinds.push("session");
  for (const amplifies of kinds) {
    const plan = { setup, id: id + actions.length };
    const params = { ...limitRequest.draw(random, plan), request: { amplifies } };
    const atMs = Math.round(random.between(0, durationMs - 100));
    actions.push({ id: plan.id, atMs, kind: limitRequest.name, params });
  }
  return actions;
}
