/** Each kind of credentials against fixed accounts: its result, and what is logged. */
import { expect, test } from "bun:test";
import { Authenticator } from "../../../src/api/service/auth/authenticator";
import { encodeLogin, hashToken } from "../../../src/api/service/auth/secrets";
import { issueSession } from "../../../src/api/service/auth/session-tokens";
import { AccessTable } from "../../../src/model/access";
import { noLeader } from "../../../src/model/errors";
import { createCryptography } from "../../../src/platform/cryptography";
import { FakeClock } from "../../support/fake-clock";

const NOW_MS = 1000;
const cryptography = createCryptography();
const verifyPassword = async (password: string, hash: string) => password === hash;
const tokenOf = (name: string, expiresMs: number | null) => ({
  kind: "token",
  hash: hashToken(`balsa_${name}`),
  expiresMs,
});
const accounts = Object.entries({
  ann: { kind: "password", hash: "secret" },
  bot: tokenOf("bot", null),
  old: tokenOf("old", NOW_MS),
  host: { kind: "certificate" },
}).map(([name, authMethod], at) => ({
  ...{ id: at + 1, name, authMethod, read: [], write: [], cluster: "none" },
}));

function authenticating({ catchUpError = null, isEnabled = true, isReplaying = false } = {}) {
  const clock = new FakeClock();
  clock.advance(NOW_MS);
  const logged: string[] = [];
  const node = {
    access: new AccessTable(1, { accounts, isEnabled, lastId: accounts.length }),
    pendingAccess: [],
    status: { isReplaying, peerSessionKeys: [], readTimeoutMs: (ms: number) => ms },
    execute: (_, __, done) => done(catchUpError),
  };
  const authenticator = new Authenticator(node, {
    // The delay after a wrong password passes at once, and the minute of the log never does.
    clock: {
      ...clock,
      setTimeout: (fire, ms) => ms <= 100 && queueMicrotask(fire),
      clearTimeout() {},
    },
    cryptography: { ...cryptography, verifyPassword },
    onFailedSignIns: ({ account, reason }) => logged.push(`${account}: ${reason}`),
  });
  return { authenticator, logged, node };
}

const login = (name: string, password: string) => ({ token: encodeLogin({ name, password }) });
const session = (expiresMs: number) => ({
  token: issueSession(cryptography, { id: 1, expiresMs }),
});
const codeOf = (work: Promise<unknown>) => work.catch(({ code }) => code);
const REFUSED = "unauthenticated";

test.each([
  ["a password", login("ann", "secret"), 1, []],
  ["a wrong password", login("ann", "wrong"), REFUSED, ["ann: wrong password"]],
  ["an unknown name", login("eve", "secret"), REFUSED, ["null: unknown account"]],
  ["a token", { token: "balsa_bot" }, 2, []],
  ["an expired token", { token: "balsa_old" }, REFUSED, ["old: invalid or expired token"]],
  ["an unknown token", { token: "balsa_eve" }, REFUSED, ["null: invalid or expired token"]],
  ["a session", session(NOW_MS + 1), 1, []],
  ["an expired session", session(NOW_MS), REFUSED, []],
  ["a forged session", { token: "balsa_session.1" }, REFUSED, ["null: invalid or expired token"]],
  ["a certificate", { certificate: "host" }, 4, []],
  [
    "a certificate of another kind of account",
    { certificate: "bot" },
    REFUSED,
    ["null: unknown account"],
  ],
])("%s", async (_, credentials, result, lines) => {
  const { authenticator, logged } = authenticating();
  expect([await codeOf(authenticator.authenticate(credentials)), logged]).toEqual([result, lines]);

  // A node that is cut off accepts the accounts that it knows, but cannot refuse others.
  const cutOff = authenticating({ catchUpError: noLeader("cut off") }).authenticator;
  const known = result === REFUSED ? "no_leader" : result;
  expect(await codeOf(cutOff.authenticate(credentials))).toBe(known);

  const optional = authenticating({ isEnabled: false }).authenticator;
  expect(await optional.authenticate(credentials)).toBe(result === REFUSED ? 0 : result);
});

test.each([
  ["replaying", "a known password", login("ann", "secret"), 1, []],
  ["replaying", "a newer password", login("ann", "newer"), "no_leader", []],
  ["replaying", "a newer account", login("eve", "secret"), "no_leader", []],
  ["replaying", "a newer token", { token: "balsa_eve" }, "no_leader", []],
  ["replaying", "a newer certificate", { certificate: "eve" }, "no_leader", []],
  ["replaying", "an ended session", session(NOW_MS), REFUSED, []],
  ["partitioned", "a newer account", login("eve", "secret"), "no_leader", []],
  ["partitioned", "a wrong password", login("ann", "wrong"), "no_leader", ["ann: wrong password"]],
])("a %s node gets %s", async (state, _, credentials, result, lines) => {
  const options = { catchUpError: noLeader(""), isReplaying: state === "replaying" };
  const { authenticator, logged } = authenticating(options);
  expect([await codeOf(authenticator.authenticate(credentials)), logged]).toEqual([result, lines]);
});

test("a sign-in after a replay does not share a check that began before its account", async () => {
  const { authenticator, logged, node } = authenticating();
  const { access } = node;
  const catchUps = [];
  node.access = new AccessTable(1, { ...access.access, accounts: [] });
  node.execute = (_, __, done) => catchUps.push(done);
  const results = [0, 1].map(() => codeOf(authenticator.authenticate(login("ann", "secret"))));
  await catchUps[0](noLeader(""));
  node.access = new AccessTable(2, access.access);
  catchUps[1](null);
  expect([(await Promise.all(results))[1], logged]).toEqual([1, []]);
});

test("missing and unreadable credentials are refused without catching up or logging", async () => {
  const { authenticator, logged } = authenticating({ catchUpError: noLeader("cut off") });
  expect(await codeOf(authenticator.authenticate({}))).toBe(REFUSED);
  const error = await authenticator.authenticate({ isUnreadable: true }).catch((error) => error);
  expect([error.message, logged]).toEqual([expect.stringContaining("must be Bearer"), []]);
});

test("a session needs a short enough password, or a current node without accounts", async () => {
  const start = (password: string, options = {}) =>
    codeOf(authenticating(options).authenticator.startSession({ name: "ann", password }));
  expect(await start("secret")).toStartWith("balsa_session.1.");
  expect(await start("secret", { isEnabled: false })).toBeNull();
  expect(await start("secret", { isEnabled: false, catchUpError: noLeader("") })).toBe("no_leader");
  for (const [length, lines] of [
    [4093, ["ann: wrong password"]],
    [4094, []],
  ]) {
    const { authenticator, logged } = authenticating();
    const started = authenticator.startSession({ name: "ann", password: "p".repeat(length) });
    expect([await codeOf(started), logged]).toEqual([REFUSED, lines]);
  }
});
