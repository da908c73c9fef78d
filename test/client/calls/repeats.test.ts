/** The outcome of a call that repeats a write whose outcome was unknown. */
import { describe, expect, test } from "bun:test";
import { rejectionError } from "../../../src/api/service/rejections";
import { createClient } from "../../../src/client";
import {
  REPEAT_MS_MAX,
  Repeats,
  UNKNOWN_NAMES_MIN,
  UNKNOWN_REPEAT_MS_MIN,
} from "../../../src/client/calls/repeats";
import { unsentError } from "../../../src/client/http/error-mapping";
import { BalsaError } from "../../../src/client/model/errors";
import { runCode } from "../../manual/example-runner";
import { readPage } from "../../support/markdown";
import { FakeNetwork, fakeResponse, problem } from "../fake-network";

const A = "http://a:1";

function world() {
  const network = new FakeNetwork();
  const { surroundings } = network;
  const client = createClient({ endpoints: [A], surroundings, timeoutMs: 1000 });
  /** Returns the facts and the code of a call's error, while the node behaves as given. */
  const fail = async (behaviour, call) => {
    network.script(A, behaviour);
    const error = await network.settle(call().then(unexpectedSuccess, (thrown) => thrown));
    network.script(A, "up");
    return { code: error.code, ...error.facts };
  };
  return { client, fail, network };
}

function unexpectedSuccess() {
  throw new Error("the call has succeeded");
}

const refusal = (status, code, more?) => () => fakeResponse(status, problem(status, code, more));
const NO_LEADER = refusal(503, "no_leader", { retryable: true });
const ANY_VALUE = { "~standard": { validate: (value) => ({ value }) } };

const WRITES = {
  set: (client, options) => client.set("k", 1, options),
  delete: (client, options) => client.delete("k", options),
  touch: (client, options) => client.touch("k", { ...options, ttlMs: 5000 }),
  increment: (client, options) => client.increment("k", options),
  rateLimit: (client, options) => client.rateLimit("k", { ...options, limit: 1, windowMs: 5000 }),
  deletePrefix: (client, options) => client.deletePrefix("k", options),
  txn: (client, options) => client.txn({ then: [{ set: "k", value: 1 }] }, options),
  "set in a namespace": (client, options) =>
    client.namespace("n/", { schema: ANY_VALUE }).set("k", 1, options),
};

describe.each(Object.entries(WRITES))("%s", (_, write) => {
  test.each([undefined, "mine"])("with the key %p stays unknown until it succeeds", async (key) => {
    const { client, fail, network } = world();
    const first = await fail("answer lost", () => write(client, { idempotencyKey: key }));
    const { idempotencyKey } = first;
    const unknown = { outcome: "unknown", idempotencyKey };
    const repeat = () => write(client, { idempotencyKey });
    expect(first).toMatchObject(unknown);
    expect(await fail(NO_LEADER, repeat)).toMatchObject({ code: "no_leader", ...unknown });
    expect(await fail("refused", repeat)).toMatchObject({ code: "unreachable", ...unknown });
    await network.settle(repeat());
    expect(await fail("refused", repeat)).toMatchObject(unknown);
  });

  test("with a new key of the caller's is not applied", async () => {
    const { client, fail } = world();
    const call = () => write(client, { idempotencyKey: "mine" });
    for (const behaviour of [NO_LEADER, "refused"]) {
      expect((await fail(behaviour, call)).outcome).toBe("not_applied");
    }
  });

  test("ends a loop of repeats once its signal is aborted", async () => {
    const { client, network } = world();
    const stop = new AbortController();
    network.script(A, "frozen");
    network.passes(1500).then(() => stop.abort());
    const seen = [];
    for (let facts = { outcome: "unknown" }; facts.outcome === "unknown" && seen.length < 9;) {
      const call = write(client, { idempotencyKey: facts.idempotencyKey, signal: stop.signal });
      ({ facts } = await network.settle(call.catch((error) => error)));
      seen.push([facts.outcome, facts.idempotencyKey]);
    }
    expect(seen).toEqual(["unknown", "unknown", null].map((outcome) => [outcome, "key-1"]));
  });
});

async function repeatedSet(behaviour) {
  const { client, fail } = world();
  const { idempotencyKey } = await fail("request lost", () => client.set("k", 1));
  return fail(behaviour, () => client.set("k", 1, { idempotencyKey }));
}

test.each([
  [401, "unauthenticated"],
  [403, "forbidden"],
  [403, "forbidden_origin"],
  [404, "not_found"],
  [429, "overloaded"],
  [503, "not_enabled"],
  [503, "shutting_down"],
  [507, "out_of_space"],
  [409, "code_of_a_later_release"],
])("%p %s does not decide a repeat", async (status, code) => {
  expect((await repeatedSet(refusal(status, code))).outcome).toBe("unknown");
});

test.each(["leaseNotFound", "notAnInteger", "integerOverflow", "noSpaceAlarm", "corruptAlarm"])(
  "the cached refusal %s decides a repeat",
  async (reason) => {
    const { code, facts } = rejectionError({ kind: "refused", reason });
    expect(await repeatedSet(refusal(409, code, facts))).toMatchObject({
      code,
      outcome: "not_applied",
    });
  },
);

test.each(["leaseNotFound", "notAnInteger", "integerOverflow", "noSpaceAlarm", "corruptAlarm"])(
  "the cached refusal %s decides the earlier attempts of a call",
  async (reason) => {
    const { client, network } = world();
    const { code, facts } = rejectionError({ kind: "refused", reason });
    network.script(A, "request lost", refusal(409, code, facts));
    const error = await network.settle(client.set("k", 1).catch((thrown) => thrown));
    expect(error).toMatchObject({ code, facts: { outcome: "not_applied" } });
  },
);

test("a job's repeat stays unknown if a later call with its ID has succeeded", async () => {
  const after = (_, callback) => {
    queueMicrotask(callback);
    return () => {};
  };
  const repeats = new Repeats({ nowMs: () => 0, after });
  const request = Promise.withResolvers();
  const first = repeats.withJobs(["q/jobs/ann"], {}, () => request.promise);
  await repeats.withJobs(["q/jobs/ann"], {}, async () => {});
  request.reject(unsentError("timeout", "it timed out"));
  expect(await first.catch(({ facts }) => facts.outcome)).toBe("unknown");
});

test.each([
  [413, "too_large"],
  [400, "invalid_request"],
])("%p %s ends the repeats, but another node may have applied the write", async (status, code) => {
  expect((await repeatedSet(refusal(status, code))).outcome).toBe(null);
});

describe("a repeat that stays unknown", () => {
  async function durationOf(behaviour, options = {}) {
    const { client, fail, network } = world();
    const { idempotencyKey } = await fail("request lost", () => client.set("k", 1));
    const startMs = network.surroundings.nowMs();
    const repeat = () => client.set("k", 1, { ...options, idempotencyKey });
    expect((await fail(behaviour, repeat)).outcome).toBe("unknown");
    return network.surroundings.nowMs() - startMs;
  }

  test.each([
    ["a full quota", refusal(507, "out_of_space")],
    ["a denial", refusal(403, "forbidden")],
    ["an expired session", refusal(409, "session_expired")],
    ["another server", () => new Response("<html>")],
  ])("is paced after %s", async (_, behaviour) => {
    expect(await durationOf(behaviour)).toBe(UNKNOWN_REPEAT_MS_MIN);
  });

  test("ends within its timeout", async () => {
    expect(await durationOf(refusal(403, "forbidden"), { timeoutMs: 50 })).toBe(50);
  });
});

describe("the manual's loop of repeats", () => {
  const [, code] = /```ts\n[^`]*?(let idempotencyKey.*?)```/s.exec(
    readPage("docs/applications/client.md"),
  );
  const run = (client) => runCode(client, code, {});

  test("ends with an unknown outcome if the refusal lasts", async () => {
    const { client, network } = world();
    const denial = refusal(403, "forbidden");
    network.script(A, "answer lost", denial);
    const error = await network.settle(run(client).catch((thrown) => thrown));
    expect(error).toMatchObject({ code: "forbidden", facts: { outcome: "unknown" } });
  });

  test("ends when a repeat succeeds", async () => {
    const { client, network } = world();
    const denial = refusal(403, "forbidden");
    network.script(A, "request lost", denial, denial, "up");
    await network.settle(run(client));
    expect((await network.settle(client.get("name"))).value).toBe("balsa");
  });
});

test("overlapping calls that are all refused end as not applied", async () => {
  const { client, network } = world();
  network.script(A, refusal(401, "unauthenticated"));
  const loop = async () => {
    let outcome = "unknown";
    for (let rounds = 0; outcome === "unknown" && rounds < 9; rounds++) {
      ({ outcome } = await client.set("k", 1, { idempotencyKey: "mine" }).catch((e) => e.facts));
    }
    return outcome;
  };
  const outcomes = await network.settle(Promise.all([loop(), loop(), loop()]));
  expect(outcomes).toEqual(Array(3).fill("not_applied"));
});

test("a failed condition decides a repeat", async () => {
  const { client, fail } = world();
  const write = (idempotencyKey?) => client.set("k", 1, { idempotencyKey, ifRevision: 7 });
  const { idempotencyKey } = await fail("answer lost", write);
  expect(await fail("up", () => write(idempotencyKey))).toMatchObject({
    code: "precondition_failed",
    outcome: "not_applied",
  });
});

test("a repeat that its schema refuses stays unknown", async () => {
  const { client, fail, network } = world();
  let result = { value: 1 };
  const keys = client.namespace("n/", { schema: { "~standard": { validate: () => result } } });
  const { idempotencyKey } = await fail("answer lost", () => keys.set("k", 1));
  result = { issues: [{ message: "the name is taken" }] };
  expect(await fail("up", () => keys.set("k", 1, { idempotencyKey }))).toMatchObject({
    code: "invalid_value",
    outcome: "unknown",
  });
  let hasTimerFired = false;
  network.passes(0).then(() => (hasTimerFired = true));
  expect(
    await network.settle(keys.set("k", 1, { idempotencyKey }).catch(() => hasTimerFired)),
  ).toBe(true);
});

test("repeats that share batches and wait for each other stay unknown", async () => {
  const { client, fail, network } = world();
  for (let count = 0; count < 20; count++) await network.settle(client.set("warm", count));
  const failAll = (keys) => {
    const calls = keys.map((idempotencyKey, at) =>
      client.increment(`k${at % 4}`, { idempotencyKey }),
    );
    return network.settle(Promise.all(calls.map((call) => call.catch(({ facts }) => facts))));
  };
  network.script(A, "answer lost");
  const keys = (await failAll(Array.from({ length: 4 }))).map((facts) => facts.idempotencyKey);
  // These are the keys of a session.
  expect(keys.filter((key) => key.startsWith("key-"))).toEqual([]);
  network.script(A, "refused");
  const repeated = [...keys, ...keys, ...keys];
  expect(await failAll(repeated)).toMatchObject(
    repeated.map((idempotencyKey) => ({ idempotencyKey, outcome: "unknown" })),
  );
  const other = await fail("refused", () => client.increment("k0", { idempotencyKey: "new" }));
  expect(other.outcome).toBe("not_applied");
});

test("a call is a repeat while an earlier one with its key is running", async () => {
  const { client, fail, network } = world();
  network.script(A, "frozen", "up");
  const first = client.increment("k", { idempotencyKey: "mine", timeoutMs: 10_000 });
  const second = await network.settle(
    client.increment("k", { idempotencyKey: "mine" }).catch(({ facts }) => facts),
  );
  expect(second).toMatchObject({ outcome: "unknown", idempotencyKey: "mine", endpoint: null });
  expect(await network.settle(first)).toBe(1);
  const third = await fail("refused", () => client.increment("k", { idempotencyKey: "mine" }));
  expect(third.outcome).toBe("unknown");
});

test("the key that `update` reports is remembered too", async () => {
  const { client, fail, network } = world();
  network.script(A, "up", "answer lost");
  const { facts } = await network.settle(client.update("k", () => 1).catch((error) => error));
  const options = { idempotencyKey: facts.idempotencyKey, ifRevision: 0 };
  expect((await fail("refused", () => client.set("k", 1, options))).outcome).toBe("unknown");
});

test("a repeated grant stays unknown", async () => {
  const { client, fail } = world();
  const grant = () => client.leases.grant(5000, { idempotencyKey: "mine" });
  await fail("answer lost", grant);
  expect((await fail("refused", grant)).outcome).toBe("unknown");
});

test.each([
  ["add", (queue, id, options) => queue.add(1, { ...options, id })],
  ["addMany", (queue, id, options) => queue.addMany([{ value: 1 }, { value: 2, id }], options)],
])("%s with the ID of a job stays unknown until it succeeds", async (_, add) => {
  const { client, fail, network } = world();
  const outcomeOf = async (behaviour, name, id, options?) =>
    (await fail(behaviour, () => add(client.queue(name), id, options))).outcome;
  expect(await outcomeOf("answer lost", "mail", "ann")).toBe("unknown");
  expect(await outcomeOf("refused", "mail", "ann")).toBe("unknown");
  expect(await outcomeOf(refusal(409, "corrupt_alarm"), "mail", "ann")).toBe("unknown");
  expect(await outcomeOf("up", "mail", "ann", { signal: AbortSignal.abort() })).toBe(null);
  expect(await outcomeOf("refused", "mail", "bob")).toBe("not_applied");
  expect(await outcomeOf("refused", "other", "ann")).toBe("not_applied");
  await network.settle(add(client.queue("mail"), "ann"));
  expect(await outcomeOf("refused", "mail", "ann")).toBe("not_applied");
});

describe("the bound on remembered keys", () => {
  function stage() {
    const clock = { nowMs: 0 };
    const after = (_, callback) => {
      queueMicrotask(callback);
      return () => {};
    };
    const repeats = new Repeats({ nowMs: () => clock.nowMs, after });
    const error = new BalsaError("timeout", { outcome: "unknown" });
    let count = 0;
    const report = (more: number) => {
      for (const end = count + more; count < end; count++) {
        error.facts.idempotencyKey = `k${count}`;
        repeats.recordFailure(error);
      }
    };
    const fail = () => Promise.reject(unsentError("timeout", "it timed out"));
    const outcomeOf = (idempotencyKey) =>
      repeats.withKey({ idempotencyKey }, fail).catch(({ facts }) => facts.outcome);
    return { clock, outcomeOf, report };
  }

  test("a key that is discarded within its retention time stays unknown", async () => {
    const { clock, outcomeOf, report } = stage();
    report(2 * UNKNOWN_NAMES_MIN - 1);
    expect(await outcomeOf("new")).toBe("not_applied");
    report(1);
    clock.nowMs = REPEAT_MS_MAX - 1;
    expect(await outcomeOf("k0")).toBe("unknown");
    clock.nowMs = REPEAT_MS_MAX;
    expect(await outcomeOf("k1")).toBe("not_applied");
    expect(await outcomeOf(`k${UNKNOWN_NAMES_MIN}`)).toBe("unknown");
  });

  test("discarding older keys does not affect new ones", async () => {
    const { clock, outcomeOf, report } = stage();
    report(UNKNOWN_NAMES_MIN);
    clock.nowMs = REPEAT_MS_MAX;
    report(UNKNOWN_NAMES_MIN);
    expect(await outcomeOf("new")).toBe("not_applied");
  });
});
