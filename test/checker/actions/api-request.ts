import { textToKey } from "../../../src/model/key";
import { type Operation, spanOfPrefix, type Txn } from "../../../src/model/txn";
import { logIndex, NO_LEASE, type Value } from "../../../src/model/types";
import type { Run } from "../run";
import { type ActionKind, drawTarget, type Target } from "../scenario";
import { rangeOf, txnOf } from "../workloads/key-apis";
import type { Via } from "../workloads/programs";
import { Translation, type TxnDraft, transact } from "./transact";

export interface ApiRequestParams {
  readonly via: Via;
  readonly node: Target;
  readonly call: "get" | "list" | "set" | "delete" | TxnDraft;
  readonly key: string;
  readonly onlyIf: "always" | "absent" | "unchanged";
  readonly valueKind: Value["kind"];
  readonly limit: number;
  readonly timeoutMs: number;
}

/** A client reads or writes keys through the REST client or etcd's API. */
export const apiRequest: ActionKind<ApiRequestParams> = {
  name: "API request",
  group: "client",
  draw: (random, plan) => ({
    via: random.pick(["rest", "etcd"] as const),
    node: drawTarget(random, plan),
    call: random.chance(0.3)
      ? transact.draw(random, plan).txn
      : random.pick(["get", "get", "list", "set", "set", "set", "delete"] as const),
    key: random.pick(plan.setup.keys),
    onlyIf: random.pick(["always", "always", "absent", "unchanged"] as const),
    valueKind: random.pick(["text", "json", "bytes"] as const),
    limit: random.pick([0, 1, 2]),
    timeoutMs: random.pick([200, 1000, 3000]),
  }),
  perform(run, params, id) {
    const { node, timeoutMs } = params;
    // Where nodes forget idempotency keys within seconds, a delayed retry may be applied twice.
    const via = run.scenario.setup.isForgetful ? "etcd" : params.via;
    const valueKind = via === "etcd" && params.valueKind === "json" ? "text" : params.valueKind;
    const txn = txnFor(run, { ...params, valueKind }, id);
    run.keyClients.send(id, { node: run.target(node), txn, via, timeoutMs });
  },
};

export function txnFor(
  run: Run,
  { call, key: name, limit, onlyIf, valueKind }: Omit<ApiRequestParams, "node" | "via">,
  id: number,
): Txn {
  if (typeof call !== "string") return new Translation(run, id).txn(call);
  const key = textToKey(name);
  if (call === "get") return txnOf(rangeOf({ key, end: null }));
  if (call === "list") return txnOf(rangeOf(spanOfPrefix(key), limit));
  const values = {
    text: { kind: "text", text: `v${id}` },
    json: { kind: "json", json: `["v${id}"]` },
    bytes: { kind: "bytes", bytes: Uint8Array.of(0xff, id >> 8, id) },
  } as const;
  const write: Operation =
    call === "set"
      ? { op: "put", key, value: values[valueKind], lease: NO_LEASE, wantsPrevious: false }
      : { op: "delete", key, end: null, wantsPrevious: false };
  if (onlyIf === "always") return txnOf(write);
  const { model } = run.order;
  const operand =
    onlyIf === "absent" ? 0 : model.versionAt(key, logIndex(model.lastIndex)).modRevision;
  const compare = { key, end: null, target: "mod", relation: "equal", operand } as const;
  return { ...txnOf(write), compares: [compare] };
}
