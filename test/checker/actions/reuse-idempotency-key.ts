import { textToKey } from "../../../src/model/key";
import { revision } from "../../../src/model/types";
import type { Condition, WriteCall } from "../../../src/simulation/cluster/write-call";
import { type ActionKind, drawTarget, type Target } from "../scenario";
import { CLIENT_TIMEOUTS_MS } from "./write";

/** How many actions back the earlier write can be. */
const LOOKBACK = 30;

interface Params {
  readonly of: number;
  readonly node: Target;
  /** The part of the request that differs. */
  readonly other: "operation" | "key" | "value" | "condition";
  readonly key: string;
  readonly timeoutMs: number;
}

/** A client mistakenly reuses an idempotency key for a different request. */
export const reuseIdempotencyKey: ActionKind<Params> = {
  name: "reuseIdempotencyKey",
  group: "command",
  draw: (random, plan) => ({
    of: Math.max(0, plan.id - random.whole(1, LOOKBACK)),
    node: drawTarget(random, plan),
    other: random.pick(["operation", "key", "value", "condition"] as const),
    key: random.pick(plan.setup.keys),
    timeoutMs: random.pick(CLIENT_TIMEOUTS_MS),
  }),
  perform(run, { of, node, timeoutMs, other, key }, id) {
    const earlier = run.clients.keyedWrite(of);
    if (earlier === null) return;
    const command = differing(earlier, other, { key, text: `v${id}` });
    // An identical request would be a valid retry.
    if (run.clients.hasRequested(command)) return;
    run.clients.write(id, run.target(node), command, timeoutMs);
  },
};

function differing(
  earlier: WriteCall,
  other: Params["other"],
  { key, text }: { readonly key: string; readonly text: string },
): WriteCall {
  const value = { kind: "text", text } as const;
  const { condition, idempotencyKey } = earlier;
  switch (other) {
    case "operation":
      return earlier.op === "set"
        ? { op: "delete", key: earlier.key, condition, idempotencyKey }
        : { ...earlier, op: "set", value };
    case "key":
      return { ...earlier, key: textToKey(key) };
    case "value":
      return earlier.op === "set" ? { ...earlier, value } : earlier;
    case "condition":
      return { ...earlier, condition: next(condition) };
  }
}

/** Returns a different condition. */
function next(condition: Condition | null): Condition {
  if (condition === null) return { kind: "keyIsAbsent" };
  const isFirst = condition.kind === "revisionIs" && condition.revision === 1;
  return { kind: "revisionIs", revision: revision(isFirst ? 2 : 1) };
}
