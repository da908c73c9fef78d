/**
 * Fails a quick test that sleeps for over a second of real time.
 *
 * A sleep is a real timer that a promise waits for. It counts with its requested delay once it has
 * fired, and overlapping sleeps count once, so the result does not depend on the machine's speed.
 * What does depend on it is not counted: polls, renewals, timers that only run a callback, and
 * whatever earlier tests have left running.
 */
import * as bunTest from "bun:test";
import timers from "node:timers/promises";
import bunfig from "../../bunfig.toml";
import { type Meter, meters } from "./sleep-meter";

const SLEEP_MS_MAX = 1000;
/** In a test that has started a process, a sleep up to this long is a poll for that process. */
const POLL_MS_MAX = 50;
/** Clients and lock waiters renew and retry in the background for as long as a test runs. */
const BACKGROUND = /\/src\/(client|api\/service\/locks)\//;

const ignored = bunfig.test.pathIgnorePatterns.map((pattern) => new Bun.Glob(`**/${pattern}`));

/** Returns the function to call when a timer fires, or null if the timer cannot count. */
function startTimer(delayMs: number, isSleep: (origin: Error) => boolean) {
  const meter = meters.getStore();
  if (meter === undefined || !(delayMs > 0) || bunTest.jest.isFakeTimers()) return null;
  if (meter.hasProcess && delayMs <= POLL_MS_MAX) return null;
  const endMs = meter.sleptMs + delayMs;
  const origin = new Error(`a sleep of ${delayMs} ms`);
  return () => {
    if (endMs <= meter.sleptMs || !isSleep(origin) || BACKGROUND.test(origin.stack)) return;
    meter.sleptMs = endMs;
    if (endMs > SLEEP_MS_MAX) meter.excess ??= origin;
  };
}

const meteredSleep = (sleep) =>
  new Proxy(sleep, {
    apply(_, __, [delayMs, ...rest]) {
      const onFired = startTimer(delayMs, () => true);
      const slept = sleep(delayMs, ...rest);
      if (onFired !== null) slept.then(onFired, () => {});
      return slept;
    },
  });

const meteredTimeout = (setTimer) =>
  new Proxy(setTimer, {
    apply(_, __, [callback, delayMs, ...rest]) {
      // The `resolve` of `Promise.withResolvers` is a native function.
      const isSleep = ({ stack }) => /at new Promise |\[native code\]/.test(stack + callback);
      const onFired = startTimer(delayMs, isSleep);
      if (onFired === null) return setTimer(callback, delayMs, ...rest);
      function fire(...args) {
        onFired();
        callback.apply(this, args);
      }
      return setTimer(fire, delayMs, ...rest);
    },
  });

const meteredSpawn = (spawn) =>
  new Proxy(spawn, {
    apply(_, self, args) {
      Object.assign(meters.getStore() ?? {}, { hasProcess: true });
      return spawn.apply(self, args);
    },
  });

function assertWithinLimit({ excess, sleptMs }: Meter): void {
  if (excess === undefined) return;
  const advice = "advance a fake clock instead, or move the test to a *.slow.test.ts file";
  const message = `this test slept for ${Math.round(sleptMs)} ms of real time; ${advice}`;
  throw new Error(message, { cause: excess });
}

const meteredBody = (body) =>
  new Proxy(body, {
    apply(_, self, args) {
      if (ignored.some((glob) => glob.match(Bun.main))) return body.apply(self, args);
      const meter = { sleptMs: 0 };
      const result = meters.run(meter, () => body.apply(self, args));
      return result instanceof Promise ? result.then(() => assertWithinLimit(meter)) : result;
    },
  });

/** Wraps `test` and what derives from it, such as `test.concurrent.each(cases)`. */
function meteredTest(declare, owner?) {
  if (typeof declare !== "function") return declare;
  return new Proxy(declare, {
    get: (_, name) => meteredTest(declare[name], declare),
    apply(_, __, args) {
      if (typeof args[1] !== "function") return meteredTest(declare.apply(owner, args));
      return declare.apply(owner, args.with(1, meteredBody(args[1])));
    },
  });
}

/** Applies the limit to the tests of all files that load afterwards. */
export function limitSleep(): void {
  globalThis.setTimeout = meteredTimeout(setTimeout);
  Bun.sleep = meteredSleep(Bun.sleep);
  Bun.spawn = meteredSpawn(Bun.spawn);
  timers.setTimeout = meteredSleep(timers.setTimeout);
  bunTest.mock.module("node:timers/promises", () => ({ ...timers, default: timers }));
  const replaced = { ...bunTest, test: meteredTest(bunTest.test), it: meteredTest(bunTest.it) };
  bunTest.mock.module("bun:test", () => replaced);
}
