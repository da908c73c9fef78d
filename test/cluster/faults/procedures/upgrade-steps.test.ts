/**
 * Takes the steps of "From 0.14.0" on a cluster of that release, beside a running application. Each
 * case checks a program after its step. Most also show that it worked before, and breaks without.
 */
import { describe, expect } from "bun:test";
import { once } from "node:events";
import { createClient, JsonText } from "../../../../src/client";
import { PREVIOUS_RELEASE } from "../../../released/releases";
import { EVENT_MS_MAX } from "../../../support/timeouts";
import { until } from "../../../support/until";
import { checkOutRelease, hasVersion, KEEP_LEVEL } from "../../harness/earlier-version";
import { Application, HOUR_MS } from "./application";
import { apiOf, commandOf, ENDPOINTS, INSECURE, procedure, ready, SERVE } from "./named-cluster";
import { section } from "./operator";

const STEPS = section("upgrades.md#From 0.14.0");
const NODE = `http://${apiOf("a")}`;
const JOB_PATHS = ["/v1/jobs", "/v1/queues", "/v1/streams"].map(STEPS.command);
/** What a worker or a producer of the release needed. */
const EARLIER_PATHS = ["/v1/kv", "/v1/txn", "/v1/leases", "/v1/watch", "/v1/batch", "/readyz"];

const rejects = (call, code) => expect((async () => call())()).rejects.toMatchObject({ code });
const post = (path, body) => fetch(NODE + path, { method: "POST", body: JSON.stringify(body) });

/** Each case runs on the release, and returns what to check once the level has risen. */
const CASES = {
  async "a write that creates a key with keepTtl"({ old }) {
    await old.set("session/1", 1, { keepTtl: true });
    await old.set("session/2", 1, { keepTtl: true, ttlMs: HOUR_MS });
    return async () => {
      await rejects(() => old.set("session/3", 1, { keepTtl: true }), "key_not_found");
      await old.set("session/3", 1, { keepTtl: true, ttlMs: HOUR_MS });
      expect((await old.get("session/3")).expires_in_ms).toBeGreaterThan(0);
    };
  },

  async "a comparison of text with 0"({ old }) {
    await old.set("word", "abc");
    const exceeds = async (value) =>
      (await old.txn({ if: [{ key: "word", gt: { value } }], then: [] })).succeeded;
    expect([await exceeds(0), await exceeds("0")]).toEqual([true, true]);
    return async () => expect([await exceeds(0), await exceeds("0")]).toEqual([false, true]);
  },

  async "a batch with omit_results"() {
    const txn = { then: [{ set: "batched", value: 1 }] };
    const statusOf = async (line) => (await (await post("/v1/batch", line)).json()).status;
    expect(await statusOf({ txn, omit_results: true })).toBe(200);
    return async () => {
      expect(await statusOf({ txn, omit_results: true })).toBe(400);
      expect(await statusOf({ txn })).toBe(200);
    };
  },

  async "a proxy that allows only some paths"({ createOld }) {
    const allowed = [...EARLIER_PATHS];
    const fetch = (url, init) =>
      allowed.some((path) => new URL(url).pathname.startsWith(path))
        ? globalThis.fetch(url, init)
        : Promise.resolve(new Response("denied", { status: 403 }));
    const queue = createClient({ endpoints: ENDPOINTS, surroundings: { fetch } }).queue("proxied");
    await createOld({ surroundings: { fetch } }).queue("proxied").add(1, { id: "a" });
    return async () => {
      await expect(queue.counts()).rejects.toThrow("403");
      allowed.push(...JOB_PATHS);
      await using _worker = await queue.work(({ value }) => value + 1, { keepMs: HOUR_MS });
      await queue.add(2, { id: "b" });
      const results = await Promise.all(["a", "b"].map((id) => queue.result(id)));
      expect(results).toMatchObject([{ result: 2 }, { result: 3 }]);
    };
  },

  async "the gauges of queues"({ old, operator, released }) {
    await old.queue("measured").add(1);
    const gauge = 'balsa_queue_jobs{queue="measured",state="ready"} 1';
    const command = STEPS.command("--prometheus").replace("balsa", released.program);
    expect(await operator.run(command)).toContain(gauge);
    const scrape = async (endpoint) => (await fetch(`http://${endpoint}/metrics`)).text();
    return () =>
      until(async () => (await Promise.all(ENDPOINTS.map(scrape))).join().includes(gauge));
  },

  async "a failed add"({ createOld, current, old }) {
    const losingResponses = async (url, init) => {
      const response = await fetch(url, init);
      if (init.method !== "POST") return response;
      throw new TypeError("the connection was reset");
    };
    const options = { batching: false, timeoutMs: 2_000, surroundings: { fetch: losingResponses } };
    const add = createOld(options).queue("repeated").add(1);
    const { idempotencyKey, outcome } = (await add.catch((error) => error)).facts;
    expect(outcome).toBe("unknown");
    return async () => {
      await rejects(() => current.queue("repeated").add(1, { idempotencyKey }), "invalid_request");
      await old.queue("repeated").add(1, { idempotencyKey });
      expect(await current.queue("repeated").counts()).toMatchObject({ ready: 1 });
    };
  },

  async "two rate limits"({ current, old }) {
    const limit = { limit: 2, windowMs: HOUR_MS };
    expect((await old.rateLimit("calls/ann", limit)).allowed).toBe(true);
    await rejects(() => current.rateLimit("calls/ann", limit), "not_enabled");
    return async () => {
      const allows = async (key, windowMs = HOUR_MS) =>
        (await current.rateLimit(key, { ...limit, windowMs })).allowed;
      expect([await allows("calls/ann"), await allows("calls/ann")]).toEqual([true, false]);
      expect(await allows("calls/ann", 1.5 * HOUR_MS)).toBe(false);
      expect(await allows("uploads/ann", 1.5 * HOUR_MS)).toBe(true);
    };
  },

  async "a reused ID with once"({ current, old }) {
    const addTwice = async (client, id, options) => {
      const queue = client.queue("reused");
      await queue.add(1, { id, ...options });
      await using _worker = await queue.work(() => {});
      await until(async () => (await queue.get(id)) === null);
      return (await queue.add(1, { id, delayMs: HOUR_MS, ...options })).added;
    };
    expect(await addTwice(old, "a", { once: true })).toBe(true);
    return async () => {
      expect(await addTwice(current, "b", { once: true })).toBe(false);
      expect(await addTwice(current, "c", {})).toBe(true);
    };
  },

  async "a transaction that writes a queue's keys"({ current, old }) {
    const addAndDelete = (client) =>
      client.transact(async (tx) => {
        tx.delete("mixed/dead/a");
        await tx.queue("mixed").add(1);
      });
    await addAndDelete(old);
    return async () => {
      await rejects(() => addAndDelete(current), "invalid_request");
      await current.delete("mixed/dead/a");
      await current.transact((tx) => tx.queue("mixed").add(1));
      expect(await current.queue("mixed").counts()).toMatchObject({ ready: 2 });
    };
  },

  async "a handler that obeys its signal"({ current, old }) {
    const queue = current.queue("canceled");
    await old.queue("canceled").addMany(["slow", "next"].map((id) => ({ id, value: 0 })));
    return async () => {
      const steps = [];
      await using _worker = await queue.work(async ({ id }, signal) => {
        steps.push(`${id} starts`);
        if (id === "slow") await once(signal, "abort");
        steps.push(`${id} ends`);
      });
      await until(() => steps.length === 1);
      await queue.cancel("slow");
      await until(() => steps.length === 4);
      expect(steps).toEqual(["slow starts", "slow ends", "next starts", "next ends"]);
    };
  },

  async "the result of a pause"({ current, old, operator }) {
    await old.queue("paused").add(1);
    expect(await old.queue("paused").pause()).toHaveProperty("ignoredBy");
    return async () => {
      expect(await current.queue("paused").pause()).toBeUndefined();
      expect(await operator.run(`${STEPS.command("queue pause")} paused`)).not.toContain("ignored");
      expect((await old.queue("paused").status()).isPaused).toBe(true);
    };
  },

  async "JSON text inside a value"({ current, old }) {
    await old.set("price", { amount: JSON.rawJSON("1.50") });
    expect((await old.get("price")).value).toEqual({ amount: { rawJSON: "1.50" } });
    return async () => {
      await rejects(
        () => current.set("price", { amount: JSON.rawJSON("1.50") }),
        "invalid_request",
      );
      await current.set("price", new JsonText('{"amount":1.50}'));
      expect(await (await fetch(`${NODE}/get/price`)).text()).toContain('{"amount":1.50}');
    };
  },
};

function start(operator, name, program, setup = "") {
  const serve = commandOf(name, SERVE).replace("balsa", program);
  const flags = `--api ${apiOf(name)} --data data/${name} ${INSECURE} ${KEEP_LEVEL.join(" ")}`;
  return operator.start(name, `${serve} ${flags}`, setup);
}

const UNKNOWN_SETTING = `export ${STEPS.command("BALSA_PORT")}=9000`;

async function upgradeNodes(operator, application) {
  await operator.stop("a", "SIGTERM");
  start(operator, "a", "balsa", UNKNOWN_SETTING);
  expect(await operator.exited("a")).toBe(2);
  expect(operator.log("a")).toContain("BALSA_PORT");
  for (const name of "abc") {
    await operator.stop(name, "SIGTERM");
    const pid = start(operator, name, "balsa");
    await ready(operator, apiOf(name));
    process.kill(pid, "SIGHUP");
    await application.progress();
  }
  await operator.settled(apiOf("a"), "abc");
}

describe.skipIf(!hasVersion(PREVIOUS_RELEASE))("from 0.14.0", () => {
  procedure("each step keeps its program working", async (operator) => {
    using released = checkOutRelease();
    for (const name of "abc") start(operator, name, released.program, UNKNOWN_SETTING);
    await operator.settled(apiOf("a"), "abc");
    operator.variables.BALSA_ENDPOINTS = ENDPOINTS.join();
    const module = await import(`${released.folder}/src/client/index.ts`);
    const createOld = (options = {}) =>
      module.createClient({ endpoints: ENDPOINTS, timeoutMs: EVENT_MS_MAX, ...options });
    const [old, current] = [createOld(), operator.client(...ENDPOINTS)];
    await using application = await Application.start(old);
    const checks = [];
    for (const prepare of Object.values(CASES)) {
      checks.push(await prepare({ createOld, current, old, operator, released }));
    }

    await upgradeNodes(operator, application);
    await operator.run(STEPS.command("balsa upgrade finish"));
    for (const check of checks) await check();
    await application.deploy(current);
    await application.verify();
    await operator.stop("a", "SIGTERM");
    expect(await operator.exited("a")).toBe(0);
  });
});
