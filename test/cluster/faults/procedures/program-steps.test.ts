/**
 * The steps of upgrades.md for programs and scripts. Each runs against a cluster of the last
 * release, and again after its upgrade. It compares the earlier usage with the one after the step.
 */
import { describe, expect } from "bun:test";
import { mkdirSync, writeFileSync } from "node:fs";
import { z } from "zod";
import { asStored, type Client, createClient } from "../../../../src/client";
import { projectRoot } from "../../../architecture/source";
import { PREVIOUS_RELEASE } from "../../../released/releases";
import { EVENT_MS_MAX, realMs } from "../../../support/timeouts";
import { until } from "../../../support/until";
import { hasVersion } from "../../harness/earlier-version";
import { HOUR_MS } from "./application";
import { apiOf, ENDPOINTS, hostOf, procedure, ready } from "./named-cluster";
import type { Operator } from "./operator";
import { checkOut, serve } from "./previous-release";

const URLS = ENDPOINTS.map((endpoint) => `http://${endpoint}`);
const PASSWORD = "first-password";
const OPTIONS = { endpoints: URLS, token: `admin:${PASSWORD}`, timeoutMs: EVENT_MS_MAX };
const AUTHORIZATION = `Basic ${btoa(OPTIONS.token)}`;
const SITE = "https://shop.example.com";
const POLLING = { intervalMs: 20 };

interface Stage {
  readonly operator: Operator;
  readonly released: ReturnType<typeof checkOut>;
  /** The `createClient` of the last release, and a client of it. */
  readonly createOld: typeof createClient;
  readonly old: Client;
  readonly client: Client;
  readonly isUpgraded: boolean;
  /** A name that no other step uses. */
  readonly key: string;
}

type Step = (stage: Stage) => Promise<void>;

interface ScriptChange {
  /** Works with the last release. The current one fails with `error`, and writes nothing. */
  readonly before: string;
  readonly error: string;
  /** Whether upgraded nodes refuse it from the last release too. */
  readonly isRefusedByNodes?: boolean;
  readonly after: string;
  /** The value that both scripts leave in `$KEY`. */
  readonly value: unknown;
}

/** Each script starts in an empty folder. `$KEY` was 1 at `$FIRST`, and is 70 since `$LAST`. */
const script =
  ({ after, before, error, isRefusedByNodes, value }: ScriptChange): Step =>
  async ({ client, isUpgraded, key, operator, released }) => {
    const run = async (root: string, text: string, expected: unknown, isRefused = false) => {
      const first = await client.set(key, 1);
      const last = await client.set(key, 70);
      const output = await operator.run(
        `cd "$(mktemp -d -p .)"
        export KEY=${key} FIRST=${first.revision} LAST=${last.revision} RELEASE=${root}
        ${isRefused ? "!" : ""} (${text.replaceAll("balsa ", `${root}/src/balsa.sh `)}) 2>&1`,
      );
      expect((await client.get(key)).value).toEqual(expected);
      return output;
    };
    const expectRefusal = async (root: string) =>
      expect(await run(root, before, 70, true)).toContain(error);
    if (isUpgraded && isRefusedByNodes) await expectRefusal(released.folder);
    else await run(released.folder, before, value);
    await expectRefusal(projectRoot);
    await run(projectRoot, after, value);
  };

const txn = (request: object) =>
  `echo '${JSON.stringify(request).replaceAll("$KEY", "'$KEY'")}' | balsa txn`;
const setIfAbove = (value: unknown) =>
  txn({ if: [{ key: "$KEY", gt: { value } }], then: [{ set: "$KEY", value: 2 }] });
const SET_IN_PROGRAM = `${process.execPath} -e '
  const { createClient } = await import(process.env.RELEASE + "/src/client/index.ts");
  await createClient().set(process.env.KEY, 2);'`;

const SCRIPT_STEPS: Record<string, ScriptChange> = {
  "http:// in endpoints": {
    before: `balsa set $KEY 2 --as json --endpoints ${apiOf("a")}`,
    error: "http://",
    after: `balsa set $KEY 2 --as json --endpoints ${URLS[0]}`,
    value: 2,
  },
  "an unreadable line in .env": {
    before: "echo 'BALSA_CA ca.crt' > .env; balsa status",
    error: ".env",
    after: "echo '# BALSA_CA ca.crt' > .env; balsa status",
    value: 70,
  },
  "an unreadable BALSA_CA": {
    before: `BALSA_ENDPOINTS=${apiOf("a")} BALSA_CA=missing.crt ${SET_IN_PROGRAM}`,
    error: "BALSA_CA cannot be read",
    after: SET_IN_PROGRAM,
    value: 2,
  },
  "rollback with --from-revision": {
    before: "balsa rollback --prefix $KEY --to-revision $FIRST --yes",
    error: "--from-revision",
    after: "balsa rollback --prefix $KEY --to-revision $FIRST --from-revision $LAST --yes",
    value: 1,
  },
  "rollback with --all": {
    before: 'balsa rollback --prefix "" --to-revision $FIRST --from-revision $LAST --yes',
    error: "--all",
    after: "balsa rollback --all --to-revision $FIRST --from-revision $LAST --yes",
    value: 1,
  },
  "gt in balsa txn": {
    before: setIfAbove(50),
    error: "orders values as text",
    isRefusedByNodes: true,
    after: setIfAbove("50"),
    value: 2,
  },
  "U+FFFD on standard input": {
    before: "balsa set $KEY a\uFFFD --as text",
    error: "U+FFFD",
    after: txn({ then: [{ set: "$KEY", value: "a\uFFFD" }] }),
    value: "a\uFFFD",
  },
  "set with --as text": {
    before: "balsa set $KEY many",
    error: "--as text",
    after: "balsa set $KEY many --as text",
    value: "many",
  },
};

const post = (url: string, body: object, headers = {}) =>
  fetch(url, {
    method: "POST",
    headers: { authorization: AUTHORIZATION, ...headers },
    body: JSON.stringify(body),
  });

const expectCode = (call: Promise<unknown>, code: string) =>
  expect(call).rejects.toMatchObject({ code });

/** Aborts `write` when the cluster has applied it. Returns the error's key, and the client. */
async function loseResponse(
  token: string,
  write: (client: Client, signal: AbortSignal) => Promise<unknown>,
) {
  const controller = new AbortController();
  const losing = async (url, init) => {
    const response = await fetch(url, init);
    if (init.method === "GET" || !response.ok || controller.signal.aborted) return response;
    controller.abort();
    throw new Error("the response was lost");
  };
  const client = createClient({ ...OPTIONS, token, surroundings: { fetch: losing } });
  const { facts } = await write(client, controller.signal).catch((error) => error);
  expect(facts.outcome).toBe("unknown");
  return { idempotencyKey: facts.idempotencyKey, writer: client };
}

const PROGRAM_STEPS: Record<string, Step> = {
  async "http:// in a client's endpoints"({ createOld, key, old, client }) {
    const bare = { ...OPTIONS, endpoints: ENDPOINTS };
    await createOld(bare).set(key, 1);
    await expect(createClient(bare).set(key, 2, { timeoutMs: realMs(5_000) })).rejects.toThrow(
      "http://",
    );
    for (const each of [old, client]) expect((await each.get(key)).value).toBe(1);
  },

  async "every node in the endpoints of a report"({ operator }) {
    const report = (urls: string[]) =>
      operator.run(`balsa report report.html --force --timeout 60s --endpoints ${urls} 2>&1`);
    expect(await report(URLS.slice(0, 1))).toContain("--endpoints");
    expect(await report(URLS)).not.toContain("--endpoints");
  },

  async "a .env file in UTF-16"({ key, old, operator, released }) {
    mkdirSync(operator.path(key));
    writeFileSync(operator.path(`${key}/.env`), `\uFEFFBALSA_TOKEN=${OPTIONS.token}\n`, "utf16le");
    const set = (program: string) => `cd ${key}; unset BALSA_TOKEN; ${program} set ${key} written`;
    await operator.run(set(`! ${released.program}`));
    expect(await old.get(key)).toBeNull();
    await operator.run(set("balsa"));
    expect((await old.get(key)).value).toBe("written");
  },

  async "asStored around a schema with catch"({ client, key, old }) {
    const schema = z.object({ count: z.number(), tags: z.array(z.string().catch("")) });
    const update = (each: Client, schema) =>
      each.update(key, ({ count, tags }) => ({ count: count + 1, tags: [...tags, "b"] }), {
        schema,
      });
    await old.set(key, { count: 0, tags: [7] });
    await update(old, schema);
    await old.set(key, { count: 0, tags: [7] });
    await expectCode(update(client, schema), "invalid_value");
    await update(client, asStored(schema));
    expect((await old.get(key)).value).toEqual({ count: 1, tags: [7, "b"] });
  },

  async "gt in a client and over HTTP"({ client, isUpgraded, key, old }) {
    await old.set(key, 9);
    const above = (value) => ({ if: [{ key, gt: { value } }], then: [{ get: key }] });
    expect((await post(`${URLS[0]}/v1/txn`, above(50))).status).toBe(isUpgraded ? 400 : 200);
    await expectCode(client.txn(above(50)), "invalid_request");
    expect((await client.txn(above(String(8)))).succeeded).toBe(true);
    expect(await client.transact(async (tx) => (await tx.get<number>(key)).value > 50)).toBe(false);
  },

  async "pageSize instead of limit"({ client, key, old }) {
    for (const name of "ab") await old.set(`${key}/${name}`, 1);
    const list = async (each: Client, options) =>
      Array.fromAsync(each.list({ prefix: `${key}/`, ...options }));
    expect(await list(old, { limit: 1 })).toHaveLength(2);
    await expect(list(client, { limit: 1 })).rejects.toThrow("pageSize");
    expect(await list(client, { pageSize: 1 })).toHaveLength(2);
  },

  async "a right by prefix for rateLimit"({ client, createOld, key, old }) {
    const permissions = [{ access: "readwrite" as const, key }];
    await old.accounts.setRole(key, { permissions });
    const { token } = await old.accounts.add({ name: key, roles: [key] });
    const limit = (create, windowMs) =>
      create({ ...OPTIONS, token }).rateLimit(key, { limit: 9, windowMs });
    await limit(createOld, 24 * HOUR_MS);
    expect((await limit(createOld, HOUR_MS)).allowed).toBe(true);
    await expect(limit(createClient, HOUR_MS)).rejects.toThrow("does not have permission");
    await client.accounts.setRole(key, { permissions: [{ access: "readwrite", prefix: key }] });
    expect((await limit(createClient, HOUR_MS)).resetMs).toBeLessThanOrEqual(HOUR_MS);
  },

  async "a ban with touch"({ client, key, old }) {
    const options = { limit: 1, windowMs: HOUR_MS };
    await old.rateLimit(key, options);
    await client.touch(key, { ttlMs: 24 * HOUR_MS });
    const { allowed, resetMs } = await client.rateLimit(key, options);
    expect(allowed).toBe(false);
    expect(resetMs).toBeGreaterThan(23 * HOUR_MS);
  },

  async "a listed role without its etag"({ isUpgraded, key, old }) {
    await old.accounts.setRole(key, { permissions: [{ access: "read", prefix: key }] });
    const { items } = await old.accounts.listRoles();
    const { name, ...listed } = items.find((role) => role.name === key);
    if (isUpgraded) await expect(old.accounts.setRole(name, listed)).rejects.toThrow("etag");
    else await old.accounts.setRole(name, listed);
    const { etag: _, ...rights } = listed;
    expect(await old.accounts.setRole(name, rights)).toMatchObject(rights);
  },

  async "one lease for polling a lock"({ client, isUpgraded, key }) {
    const poll = async (body: object) => {
      const headers = { "idempotency-key": crypto.randomUUID() };
      return (await post(`${URLS[0]}/v1/locks/${key}`, body, headers)).status;
    };
    const countLeases = async () => (await client.leases.list()).items.length;
    const { lease } = await client.leases.grant(HOUR_MS);
    await client.lock(key, async () => {
      const count = await countLeases();
      expect(await poll({ lease })).toBe(409);
      expect(await countLeases()).toBe(count);
      expect(await poll({ ttl: "1h" })).toBe(409);
      await until(async () => (await countLeases()) === count + Number(isUpgraded), POLLING);
    });
    expect(await poll({ lease })).toBe(200);
  },

  async "the gateway's watch by line"({ client, key }) {
    const value = "x".repeat(500_000);
    const { revision } = await client.set(key, value);
    const request = { create_request: { key: btoa(key), start_revision: revision } };
    const { token } = await client.accounts.add({ name: key, read: [key] });
    const response = await post("http://10.0.0.1:2379/v3/watch", request, { authorization: token });
    let text = "";
    for await (const chunk of response.body) {
      text += Buffer.from(chunk);
      if (text.split("\n").length > 2) break;
    }
    expect(atob(JSON.parse(text.split("\n")[1]).result.events[0].kv.value)).toBe(value);
  },

  async "--allow-origin for a page that embeds a key"({ isUpgraded, key, old }) {
    await old.set(key, "image");
    const embed = async (site: string) => {
      const page = { "sec-fetch-site": "cross-site", referer: `${site}/` };
      const headers = { authorization: AUTHORIZATION, ...page };
      return (await fetch(`${URLS[0]}/v1/kv/${key}`, { headers })).status;
    };
    expect(await embed("https://other.example.com")).toBe(isUpgraded ? 403 : 200);
    expect(await embed(SITE)).toBe(200);
  },

  async "a limit on the repeats of a write"({ client, key }) {
    const { token } = await client.accounts.add({ name: key, read: [key], write: [key] });
    const { idempotencyKey, writer } = await loseResponse(token, (each, signal) =>
      each.set(key, 1, { signal }),
    );
    await client.accounts.remove(key);
    for (let attempt = 0; attempt < 2; attempt++) {
      const repeat = writer.set(key, 1, { idempotencyKey });
      await expect(repeat).rejects.toMatchObject({ facts: { outcome: "unknown" } });
    }
  },

  async "a repeated add with the error's key"({ client, key, old }) {
    const { idempotencyKey } = await loseResponse(OPTIONS.token, (producer, signal) =>
      producer.queue(key).add("mail", { signal }),
    );
    const worker = await old.queue(key).work(() => {});
    const isEmpty = async () => Object.values(await old.queue(key).counts()).every((n) => n === 0);
    await until(isEmpty, POLLING);
    await worker.close();
    await client.queue(key).add("mail", { idempotencyKey });
    expect(await isEmpty()).toBe(true);
  },

  async "cancel and add instead of reschedule"({ client, key, old }) {
    const queue = client.queue(key);
    const order = () => Array.fromAsync(queue.list({ state: "ready" }), ({ id }) => id);
    for (const id of "ab") await old.queue(key).add(id, { id });
    await old.queue(key).reschedule("a", { delayMs: 0 });
    expect(await order()).toEqual(["b", "a"]);
    await queue.reschedule("b", { delayMs: 0 });
    expect(await order()).toEqual(["b", "a"]);
    await client.transact(async (tx) => {
      await tx.queue(key).cancel("b");
      await tx.queue(key).add("b", { id: "b" });
    });
    expect(await order()).toEqual(["a", "b"]);
  },

  async "more fields in queue.get"({ client, key, old }) {
    await old.queue(key).add(1, { id: "a" });
    const before = await old.queue(key).get("a");
    expect(before).not.toHaveProperty("revision");
    expect(await client.queue(key).get("a")).toMatchObject({
      ...before,
      revision: expect.any(Number),
    });
  },

  async "current producers for kept results"({ client, key, old }) {
    const queue = client.queue(key);
    const worker = await queue.work(() => "earlier", { keepMs: HOUR_MS });
    for (const id of "ab") {
      await queue.add(1, { id });
      await queue.result(id);
    }
    await worker.close();
    await old.queue(key).add(2, { id: "a" });
    await queue.add(2, { id: "b" });
    for (const id of "ab") await old.queue(key).cancel(id);
    expect(await queue.result("a")).toMatchObject({ result: "earlier" });
    expect(await queue.result("b")).toBeNull();
  },

  async "current workers for a pause"({ key, old, operator }) {
    const worker = await old.queue(key).work(() => {});
    expect(await operator.run(`balsa queue pause ${key} 2>&1`, 1)).toContain("worker");
    await worker.close();
    await operator.run(`balsa queue pause ${key}`);
  },
};

const STEPS = [
  ...Object.entries(SCRIPT_STEPS).map(([title, change]) => [title, script(change)] as const),
  ...Object.entries(PROGRAM_STEPS),
];

/** Runs all steps, and returns the failures. */
async function takeSteps(stage: Omit<Stage, "key">): Promise<string[]> {
  const nodes = stage.isUpgraded ? "upgraded" : "released";
  const failures: string[] = [];
  for (const [at, [title, step]] of STEPS.entries()) {
    await step({ ...stage, key: `${nodes}-${at}-key` }).catch((error) => {
      failures.push(`${title}, on ${nodes} nodes: ${error.message}`);
    });
  }
  return failures;
}

describe.skipIf(!hasVersion(PREVIOUS_RELEASE))("from the last release", () => {
  procedure("each step works on old and new nodes", async (operator) => {
    using released = checkOut();
    const start = (name: string, program: string, flags = "") =>
      operator.start(
        name,
        `${serve(name, program)} --etcd 10.0.0.${hostOf(name)}:2379 --election-timeout 2s \
          --admin-password-file password --allow-origin ${SITE} ${flags}`,
      );
    await operator.run(`echo ${PASSWORD} > password`);
    for (const name of "abc") start(name, released.program);
    operator.clientOptions = { token: OPTIONS.token };
    Object.assign(operator.variables, { BALSA_ENDPOINTS: `${URLS}`, BALSA_TOKEN: OPTIONS.token });
    await operator.settled(URLS[0], "abc");
    const { createClient: createOld } = await import(`${released.folder}/src/client/index.ts`);
    const clients = { createOld, old: createOld(OPTIONS), client: createClient(OPTIONS) };
    const failures = await takeSteps({ operator, released, ...clients, isUpgraded: false });

    for (const name of "abc") {
      await operator.stop(name, "SIGTERM");
      start(name, "balsa", "--insecure plain-clients,plain-peers");
      await ready(operator, apiOf(name));
    }
    failures.push(...(await takeSteps({ operator, released, ...clients, isUpgraded: true })));
    expect(failures.join("\n\n")).toBe("");
  });
});
