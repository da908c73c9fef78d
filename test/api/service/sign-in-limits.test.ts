/** The time limits and the size limits of signing in, each at its exact bound. */
import { describe, expect, test } from "bun:test";
import {
  PasswordChecker,
  QUEUES_MAX,
  WAITING_PER_NAME_MAX,
} from "../../../src/api/service/auth/password-checker";
import { encodeLogin, readLogin } from "../../../src/api/service/auth/secrets";
import { ActiveSessions, SESSION_TTL_MS } from "../../../src/api/service/auth/session-tokens";
import { SignInLog, SUMMARY_MS } from "../../../src/api/service/auth/sign-in-log";
import { sleep } from "../../../src/api/service/sleep";
import { ACCOUNTS_MAX, PASSWORD_LENGTH_MAX } from "../../../src/model/limits";
import { FakeClock } from "../../support/fake-clock";

/** Fires each timer, and waits for the promises that it settles. */
async function runTimers(clock: FakeClock): Promise<void> {
  do await new Promise((resolve) => setImmediate(resolve));
  while (clock.fireNext());
}

describe("the password checker", () => {
  /** A hash takes `hashMs`, and is the password itself. */
  function checking(hashMs = 0) {
    const clock = new FakeClock();
    const hashed: string[] = [];
    const checker = new PasswordChecker(clock, {
      randomBytes: (length: number) => new Uint8Array(length),
      async verifyPassword(password: string, hash: string) {
        hashed.push(`${password} at ${clock.nowMs()}`);
        if (hashMs > 0) await sleep(clock, hashMs);
        if (password === "broken") throw Object.assign(new Error(), { code: "broken" });
        return password === hash;
      },
    });
    /** Names that are numbers have an account. Returns the result and its time. */
    const check = (name: string | number, password: string, hash = "right") => {
      const authMethod = { kind: "password", hash };
      const account = typeof name === "number" ? { id: name, authMethod } : undefined;
      return checker
        .check({ name: `${name}`, password }, account)
        .catch(({ code }) => code)
        .then((result) => `${result} at ${clock.nowMs()}`);
    };
    const all = async (...checks: Promise<string>[]) => {
      await runTimers(clock);
      return Promise.all(checks);
    };
    return { all, check, hashed };
  }

  test("delays a wrong password by 100 ms, unless it has been rejected before", async () => {
    const { all, check, hashed } = checking(30);
    expect(await all(check(1, "a"), check("unknown", "a"))).toEqual(Array(2).fill("false at 100"));
    expect(await all(check(1, "a"), check("unknown", "a"))).toEqual(Array(2).fill("false at 100"));
    expect(hashed).toEqual(["a at 0"]);
  });

  test("hashes one password at a time, and pauses only after a wrong one", async () => {
    const { all, check, hashed } = checking(30);
    const results = await all(check(1, "a"), check(2, "right"), check(3, "broken"), check(4, "b"));
    expect(hashed).toEqual(["a at 0", "right at 90", "broken at 120", "b at 150"]);
    expect(results).toEqual(["false at 100", "true at 120", "broken at 150", "false at 180"]);
  });

  test("needs no further hash once it knows the right password", async () => {
    const { all, check, hashed } = checking(30);
    const queued = await all(check(1, "right"), check(1, "a"), check(1, "right"));
    expect(queued).toEqual(["true at 30", "false at 130", "true at 30"]);
    expect(await all(check(1, "b"), check(1, "right"))).toEqual(["false at 230", "true at 130"]);
    expect(hashed).toEqual(["right at 0"]);
  });

  test("does not hash a password that no account can have", async () => {
    const { all, check } = checking();
    const passwords = [0, 1, PASSWORD_LENGTH_MAX, PASSWORD_LENGTH_MAX + 1].map((length) =>
      "p".repeat(length),
    );
    const results = await all(...passwords.map((password, id) => check(id, password, password)));
    expect(results).toEqual(["false at 100", "true at 0", "true at 0", "false at 100"]);
  });

  test("checks the newest attempt first, and rejects those that wait over 5 s", async () => {
    const { all, check } = checking();
    const attempts = Array.from({ length: WAITING_PER_NAME_MAX + 2 }, (_, at) => check(1, `${at}`));
    const [running, displaced, ...waiting] = await all(...attempts);
    expect([running, displaced]).toEqual(["false at 100", "overloaded at 0"]);
    expect(waiting.toReversed()).toEqual(
      waiting.map((_, at) => (at < 50 ? `false at ${200 + 100 * at}` : "overloaded at 5100")),
    );
  });

  test("refuses only unknown names while too many names have a queue", async () => {
    const { all, check } = checking();
    const names = Array.from({ length: QUEUES_MAX + 1 }, (_, at) => `name ${at}`);
    const results = await all(...[...names, "name 0", 1].map((name, at) => check(name, `${at}`)));
    expect(results.slice(-4)).toEqual([
      "false at 100",
      "overloaded at 0",
      "false at 200",
      "false at 100",
    ]);
    expect(await all(check("another", ""))).toEqual(["false at 300"]);
  });

  test.each(["right", "wrong"])("remembers a limited number of %s passwords", async (password) => {
    const { all, check, hashed } = checking();
    await all(...Array.from({ length: 2 * ACCOUNTS_MAX }, (_, id) => check(id, password)));
    hashed.length = 0;
    await all(check(0, password));
    expect(hashed).toHaveLength(0);
    await all(check(-1, password));
    await all(check(0, password), check(-1, password));
    expect(hashed).toHaveLength(2);
  });
});

describe("a session", () => {
  test("expires when it has been idle for its TTL", () => {
    const clock = new FakeClock();
    const sessions = new ActiveSessions(clock.wallMs);
    sessions.add("token", 7);
    const uses = [SESSION_TTL_MS - 1, SESSION_TTL_MS - 1, SESSION_TTL_MS].map((idleMs) => {
      clock.advance(idleMs);
      return sessions.use("token");
    });
    expect(uses).toEqual([7, 7, undefined]);
  });

  test("is evicted with the idle half of 10,000 sessions", () => {
    const clock = new FakeClock();
    const sessions = new ActiveSessions(clock.wallMs);
    for (let id = 0; id <= 10_000; id++) {
      clock.advance(1);
      if (id === 10_000) expect(sessions.use("0")).toBe(0);
      sessions.add(`${id}`, id);
    }
    const found = ["0", "1", "5000", "5001", "10000"].map((token) => sessions.use(token));
    expect(found).toEqual([0, undefined, undefined, 5001, 10_000]);
  });
});

test("a failed sign-in is logged at once again after a quiet minute", () => {
  const clock = new FakeClock();
  const counts: number[] = [];
  const log = new SignInLog(clock, ({ attempts }) => counts.push(attempts));
  for (let attempt = 0; attempt < 3; attempt++) log.record("a", "wrong password");
  clock.advance(2 * SUMMARY_MS);
  expect([counts, clock.pending]).toEqual([[1, 2], 0]);
  log.record("a", "wrong password");
  expect(counts).toEqual([1, 2, 1]);
});

test("a login splits at its first colon", () => {
  for (const login of [
    { name: "", password: "" },
    { name: "a", password: ":b:" },
  ]) {
    expect(readLogin(encodeLogin(login))).toEqual(login);
  }
});

test("a sleep leaves neither a timer nor a listener, however it ends", async () => {
  for (const abortsAt of ["start", "middle", "never"]) {
    const clock = new FakeClock();
    const listeners = new Set<() => void>();
    const signal = {
      aborted: abortsAt === "start",
      addEventListener: (_: string, listener: () => void) => listeners.add(listener),
      removeEventListener: (_: string, listener: () => void) => listeners.delete(listener),
    };
    const slept = sleep(clock, 10, signal);
    if (abortsAt === "middle") for (const listener of listeners) listener();
    if (abortsAt === "never") clock.advance(10);
    expect([clock.pending, listeners.size]).toEqual([0, 0]);
    await slept;
  }
});
