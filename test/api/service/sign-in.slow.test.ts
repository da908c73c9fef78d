/** Session tokens, password changes, and the cost and logging of failed sign-ins. */
import { afterEach, describe, expect, mock, spyOn, test } from "bun:test";
import { Gateway } from "../../../src/api/etcd/gateway";
import { etcdCalls } from "../../../src/api/etcd/service";
import { QUEUES_MAX, WAITING_PER_NAME_MAX } from "../../../src/api/service/auth/password-checker";
import { encodeLogin } from "../../../src/api/service/auth/secrets";
import { issueSession, SESSION_TTL_MS } from "../../../src/api/service/auth/session-tokens";
import { SignInLog, SUMMARY_MS } from "../../../src/api/service/auth/sign-in-log";
import { bunClock } from "../../../src/platform/clock";
import { createCryptography } from "../../../src/platform/cryptography";
import { simulate } from "../../../src/simulation";
import { inspect } from "../../support/inspect";
import { bytes, complete, contextOf } from "../etcd/test-calls";
import { guardedApi } from "../rest/accounts/accounts";
import { testNode } from "../rest/test-node";
import { serviceOn } from "./test-service";

afterEach(() => {
  mock.restore();
});

const ANN = { name: "ann", password: "correct horse" };
const RIGHTS = { read: [""], write: [], cluster: "none" };
const INVALID = "etcdserver: invalid auth token";

/** Each call of `newNode` returns a node with the same accounts and empty caches. */
async function cluster() {
  const state = testNode();
  state.overrides.peerSessionKeys = [];
  const clock = { wallMs: 1_000_000, skippedMs: 0 };
  const log = [];
  const newNode = () => {
    const cryptography = createCryptography();
    state.overrides.peerSessionKeys.push(cryptography.publicKey);
    const { service } = serviceOn(state.handle, {
      cryptography,
      clock: { ...bunClock, nowMs: () => clock.skippedMs, wallMs: () => clock.wallMs },
      onFailedSignIns: (facts) => log.push(facts),
    });
    const calls = etcdCalls(service);
    return {
      service,
      signIn: async (login) =>
        (await calls["/etcdserverpb.Auth/Authenticate"](login, contextOf())).token,
      read: (token) =>
        calls["/etcdserverpb.KV/Range"](complete("RangeRequest", { key: bytes("a") }), {
          ...contextOf(),
          metadata: new Map([["token", token]]),
        }).then(
          () => "ok",
          ({ message }) => message,
        ),
      attempt: (name, password) =>
        Promise.resolve(service.authenticate({ token: encodeLogin({ name, password }) })).then(
          () => "ok",
          ({ code }) => code,
        ),
    };
  };
  const { service } = newNode();
  const call = (credentials, request) => service.call(credentials, request, { timeoutMs: 1000 });
  for (const name of ["ann", "bob"]) {
    const authMethod = { kind: "password", password: ANN.password };
    await call({}, { kind: "addAccount", name, rights: RIGHTS, authMethod });
  }
  const { token } = (await call({}, { kind: "enableAuth", administrator: "admin" })).administrator;
  const accounts = {
    setPassword: (name, password) => call({ token }, { kind: "setPassword", name, password }),
    remove: (name) => call({ token }, { kind: "removeAccount", name }),
  };
  return { accounts, clock, log, newNode, state };
}

describe("a session token", () => {
  test("reveals neither the password nor its length, and works on every node", async () => {
    const { accounts, newNode } = await cluster();
    const token = await newNode().signIn(ANN);
    expect(Buffer.from(token.split(".").at(-1), "base64url").includes("horse")).toBeFalse();
    expect(await newNode().read(token)).toBe("ok");
    await accounts.setPassword("ann", "x");
    expect(await newNode().signIn({ ...ANN, password: "x" })).toHaveLength(token.length);
  });

  test("expires when idle, with the error on which clients sign in again", async () => {
    const { clock, log, newNode } = await cluster();
    const node = newNode();
    const token = await node.signIn(ANN);
    for (let use = 0; use < 3; use++) {
      clock.wallMs += SESSION_TTL_MS - 1;
      expect(await node.read(token)).toBe("ok");
    }
    expect(await newNode().read(token)).toBe(INVALID);
    clock.wallMs += SESSION_TTL_MS;
    expect(await node.read(token)).toBe(INVALID);
    expect(await node.read(await node.signIn(ANN))).toBe("ok");
    expect(log).toEqual([]);
  });

  test.each([
    ["the password is set again", (accounts) => accounts.setPassword("ann", ANN.password)],
    ["the account is removed", (accounts) => accounts.remove("ann")],
  ])("stops working when %s", async (_, change) => {
    const { accounts, newNode } = await cluster();
    const node = newNode();
    const token = await node.signIn(ANN);
    await change(accounts);
    expect([await node.read(token), await newNode().read(token)]).toEqual([INVALID, INVALID]);
  });

  test("is checked with the keys of members only", () => {
    const sim = simulate({ seed: 1, nodes: 3 });
    const { handle } = sim.leader().running.actor;
    const { view } = inspect(sim.leader());
    for (const { id } of sim.others(sim.leader())) {
      view.onPeerHello({ nodeId: id, sessionKey: "member" });
    }
    view.onPeerHello({ nodeId: 9, sessionKey: "not a member" });
    expect(new Set(handle.status.peerSessionKeys)).toEqual(new Set(["member"]));
  });

  test("cannot be altered, or made without the key of a member", async () => {
    const { newNode, state } = await cluster();
    const node = newNode();
    const token = await node.signIn(ANN);
    const { id } = state.projection.access.named("ann");
    const forged = issueSession(createCryptography(), { id, expiresMs: 2e12 });
    const extended = token.replace(/\.\d+(?=\.[^.]+$)/, ".2000000000000");
    state.overrides.peerSessionKeys.unshift("unreadable");
    expect(await newNode().read(token)).toBe("ok");
    const asBob = token.replace(`.${id}.`, `.${state.projection.access.named("bob").id}.`);
    for (const wrong of [
      forged,
      extended,
      asBob,
      token.slice(0, -4),
      token.slice(0, 20),
      "balsa_session.",
    ]) {
      expect(await node.read(wrong)).toBe(INVALID);
    }
  });
});

describe("wrong passwords", () => {
  test("are logged with the account, but never with a secret or an unknown name", async () => {
    const { log, newNode } = await cluster();
    const node = newNode();
    for (const password of ["one", "two"]) await node.attempt("ann", password);
    await node.attempt("hunter2", "one");
    await node.read("balsa_other");
    expect(log).toEqual([
      { account: "ann", reason: "wrong password", attempts: 1 },
      { account: null, reason: "unknown account", attempts: 1 },
      { account: null, reason: "invalid or expired token", attempts: 1 },
    ]);
  });

  test("are summarized once a minute", () => {
    const counts = [];
    const timers = [];
    const log = new SignInLog({ setTimeout: (run, ms) => timers.push([run, ms]) }, ({ attempts }) =>
      counts.push(attempts),
    );
    for (let n = 0; n < 100; n++) log.record("ann", "wrong password");
    for (const [run, ms] of timers) {
      expect(ms).toBe(SUMMARY_MS);
      run();
    }
    log.record("ann", "wrong password");
    expect(counts).toEqual([1, 99, 1]);
  });

  test("cost no hash if repeated, for an unknown name, or after a correct one", async () => {
    const { attempt } = (await cluster()).newNode();
    const verify = spyOn(Bun.password, "verify");
    for (const name of ["ann", "ann", "nobody"]) await attempt(name, "wrong");
    expect(verify).toHaveBeenCalledTimes(1);
    expect(await attempt("ann", ANN.password)).toBe("ok");
    expect(await attempt("ann", "another")).toBe("unauthenticated");
    expect(verify).toHaveBeenCalledTimes(2);
  });

  test("in a burst lock out neither that account nor another", async () => {
    const { clock, newNode } = await cluster();
    const { attempt } = newNode();
    const verify = spyOn(Bun.password, "verify");
    const burst = Array.from({ length: 3 * WAITING_PER_NAME_MAX }, (_, n) =>
      attempt("ann", `${n}`),
    );
    const names = Array.from({ length: QUEUES_MAX + 1 }, (_, n) => attempt(`user${n}`, "wrong"));
    const right = await Promise.all(["ann", "bob"].map((name) => attempt(name, ANN.password)));
    expect(right).toEqual(["ok", "ok"]);
    clock.skippedMs += 60_000;
    for (const attempts of [burst, names]) {
      expect(new Set(await Promise.all(attempts))).toEqual(
        new Set(["unauthenticated", "overloaded"]),
      );
    }
    expect(verify).toHaveBeenCalledTimes(3);
  });
});

describe("over HTTP", () => {
  test("a 401 of the etcd gateway has a challenge", async () => {
    const { service } = (await cluster()).newNode();
    const gateway = new Gateway(service, etcdCalls(service));
    const { headers, status } = await gateway.handle(new Request("http://localhost/metrics"));
    expect([status, headers.get("www-authenticate")]).toEqual([
      401,
      expect.stringMatching(/^Basic/),
    ]);
  });

  test("a password can be changed, and the rights stay", async () => {
    const { add, admin, send } = await guardedApi();
    await add({ ...ANN, read: [""] });
    const statusWith = async (password) => {
      const headers = { authorization: `Basic ${encodeLogin({ name: "ann", password })}` };
      return (await send("GET", "/v1/kv", { headers })).status;
    };
    const change = async (name, password) => {
      const body = JSON.stringify({ password });
      return (await send("PUT", `/v1/auth/accounts/${name}/password`, { ...admin, body })).status;
    };
    expect([await statusWith(ANN.password), await statusWith("new")]).toEqual([200, 401]);
    expect(await change("ann", "new")).toBe(200);
    expect([await statusWith(ANN.password), await statusWith("new")]).toEqual([401, 200]);
    const refusals = [change("ann", ""), change("bob", "new"), change("admin", "new")];
    expect(await Promise.all(refusals)).toEqual([400, 404, 409]);
  });

  test("a 401 has a challenge, which offers Basic except to browsers", async () => {
    const { send } = await guardedApi();
    const challengeTo = async (headers) =>
      (await send("GET", "/v1/kv", { headers })).headers.get("www-authenticate");
    expect(await challengeTo({ "user-agent": "Wget/1.21" })).toBe(
      'Basic realm="balsa", charset="UTF-8", Bearer realm="balsa"',
    );
    const chrome = "Mozilla/5.0 AppleWebKit/537.36 (KHTML, like Gecko) Chrome/130.0";
    for (const headers of [{ "user-agent": chrome }, { "sec-fetch-dest": "empty" }]) {
      expect(await challengeTo(headers)).toBe('Bearer realm="balsa"');
    }
  });
});
