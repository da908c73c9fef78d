/** Tests the checkers of client responses by violating each guarantee once. */

import { describe, expect, test } from "bun:test";
import { encodeCommand } from "../../../src/codec/commands";
import { encodeEntry } from "../../../src/codec/entries";
import { textOfKey, textToKey } from "../../../src/model/key";
import { logIndex, nodeId, term, type Value } from "../../../src/model/types";
import { SimulatedCluster } from "../../../src/simulation/cluster/cluster";
import { toCommand, type WriteCall } from "../../../src/simulation/cluster/write-call";
import { GlobalState } from "../../../src/simulation/invariants/global-state";
import { IDEMPOTENCY_LIMITS, type IdempotencyLimits } from "../../../src/store/kv/idempotency";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { RESPONSE_IN_TIME } from "../../checker/check-names";
import { checkResponseTime } from "../../checker/liveness/response-time";
import { Freshness } from "../../checker/models/freshness";
import { LogOrder } from "../../checker/models/log-order";
import { pageOf } from "../../store/kv/pages";
import { inspect } from "../../support/inspect";

const text = (of: string): Value => ({ kind: "text", text: of });
const set = (key: string, value: Value, idempotencyKey: string | null = null): WriteCall => ({
  op: "set",
  key,
  value,
  condition: null,
  idempotencyKey,
});

/** Applies the same commands, one per second, to a projection and a log order. */
function applied(commands: readonly WriteCall[], limits: IdempotencyLimits = IDEMPOTENCY_LIMITS) {
  const cluster = new SimulatedCluster({ seed: 1, nodes: 1 });
  const projection = new KvProjection(limits);
  const order = new LogOrder(limits, (detail) => {
    throw new Error(detail);
  });
  const index = logIndex(commands.length);
  const results = commands.map((call, position) => {
    const command = encodeCommand(toCommand(call));
    const at = { index: logIndex(position + 1), term: term(1), timeMs: position * 1000 };
    const entry = encodeEntry({ kind: "command", command }, at);
    const result = projection.apply(entry);
    order.observer.onApplied?.(cluster.node(nodeId(1)), entry, result);
    return result;
  });
  return { index, order, projection, results };
}

describe("the list checker", () => {
  const keys = ["key", "key-\u{1F511}", "key-\uFF0E", "other"].map(textToKey);
  const range = { prefix: "key", after: null, limit: 10, bytesMax: 1000 } as const;
  const { index, order, projection } = applied(keys.map((key) => set(key, text(key))));
  const floor = { acknowledged: logIndex(0), committed: index };
  const page = pageOf(projection, range);

  test("accepts the model's items in byte order", () => {
    expect(page.items.map(({ key }) => textOfKey(key))).toEqual([
      "key",
      "key-\uFF0E",
      "key-\u{1F511}",
    ]);
    order.onListed(range, page, index, floor);
  });

  test("rejects a missing, duplicate or misplaced item, or a wrong more flag", () => {
    const [first, ...rest] = page.items;
    if (first === undefined) throw new Error("the page has no items");
    for (const items of [rest, [first, ...page.items], [...rest, first]]) {
      const wrongPage = { ...page, items };
      expect(() => order.onListed(range, wrongPage, index, floor)).toThrow("a list at 4");
    }
    expect(() => order.onListed(range, { ...page, more: true }, index, floor)).toThrow("a list");
  });

  test("applies the same limits as the projection", () => {
    for (const limit of [1, 2, 3]) {
      for (const bytesMax of [1, 12, 30, 1000]) {
        for (const after of [null, "key", "key-"]) {
          const startRequest = { prefix: "", after, limit, bytesMax };
          order.onListed(startRequest, pageOf(projection, startRequest), index, floor);
        }
      }
    }
  });
});

test("the model retains results exactly as long as the limits require", () => {
  const limits = { ageMsMin: 3500, newerKeysMin: 2, evictionsPerEntryMax: 4 };
  const calls = ["a", "b", "c", "a", "d", "a"].map((key) => set(key, text(key), `retry-${key}`));
  const { results } = applied(calls, limits);
  expect(results.map((result) => result?.index)).toEqual([1, 2, 3, 1, 5, 6].map(logIndex));
});

test("reusing an idempotency key for a different request is reported", () => {
  const { results } = applied([set("a", text("1"), "retry"), set("a", text("2"), "retry")]);
  expect(results.map((result) => result?.kind)).toEqual(["set", "idempotencyMismatch"]);
});

test("a stale read must include everything committed before its reported age", () => {
  const { index, order, projection } = applied([set("a", text("1")), set("a", text("2"))]);
  order.onStaleRead("a", projection.get("a") ?? null, index, index);
  expect(() => order.onStaleRead("a", null, logIndex(0), logIndex(1))).toThrow(
    "served at 0, below 1",
  );
  expect(() => order.onStaleRead("a", null, index, logIndex(0))).toThrow("returns nothing");
});

test("a committed write must be visible from the next instant", () => {
  const cluster = new SimulatedCluster({ seed: 1, nodes: 1 });
  const globalState = new GlobalState(cluster);
  const freshness = new Freshness(cluster, globalState);
  const node = cluster.node(nodeId(1));
  cluster.boot();
  cluster.runUntil(() => cluster.leader() !== null, 5000);
  const context = inspect(node)?.context;
  if (context === undefined) throw new Error("it runs");
  globalState.commit(node, context, logIndex(1));
  freshness.observer.onEvent?.();
  // The same instant is exempt, because the leader may have reported before the commit.
  expect(freshness.owed(node, 0)).toBe(logIndex(0));
  cluster.run(10);
  expect(freshness.owed(node, 10)).toBe(logIndex(0));
  expect(freshness.owed(node, 9.999)).toBe(logIndex(1));
  expect(freshness.owed(node, 0)).toBe(logIndex(1));
});

describe("the response deadline", () => {
  const startRequest = (isAnswered: () => boolean) => {
    const cluster = new SimulatedCluster({ seed: 1, nodes: 1 });
    cluster.boot();
    const node = cluster.node(nodeId(1));
    checkResponseTime(cluster, { node, timeoutMs: 100, isAnswered });
    return { cluster, node };
  };

  test("applies to a running node", () => {
    expect(() => startRequest(() => false).cluster.run(200)).toThrow(RESPONSE_IN_TIME);
    startRequest(() => true).cluster.run(200);
  });

  test("does not apply to a dead node, or to a paused node until it resumes", () => {
    const dead = startRequest(() => false);
    dead.node.kill();
    dead.cluster.run(200);
    const paused = startRequest(() => false);
    paused.node.pause();
    paused.cluster.run(1000);
    paused.node.resume();
    expect(() => paused.cluster.run(100)).toThrow(RESPONSE_IN_TIME);
  });
});
