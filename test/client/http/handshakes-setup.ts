/** What the quick and the slow tests of `handshakes` share. */
import { expect, jest } from "bun:test";
import { EventEmitter, getEventListeners } from "node:events";
import { Handshakes, RECOVERY_MS_MAX, SPARES_MAX } from "../../../src/client/http/handshakes";
import { randomFrom } from "../../support/seeded-random";

export class FakeSocket extends EventEmitter {
  connecting = false;
  writable = true;
  readableLength = 0;
  hasRef = true;
  isSecure = false;
  isTaken = false;
  ref() {
    this.hasRef = true;
  }
  unref() {
    this.hasRef = false;
  }
  destroy() {
    this.writable = false;
    this.emit("close");
  }
  finish() {
    this.connecting = false;
    this.isSecure = true;
    this.emit("secureConnect");
  }
}

export function createOrigin(endpointCount = 3, handshakes = new Handshakes()) {
  const sockets = [];
  const request = ({ connecting = false, isRenewal = false, isUrgent = isRenewal } = {}) => {
    const aborter = new AbortController();
    const { signal } = aborter;
    const results = [];
    const connect = () => {
      sockets.push(Object.assign(new FakeSocket(), { connecting }));
      return sockets.at(-1);
    };
    handshakes.take({ endpointCount, isRenewal, isUrgent, signal }, connect, (error, socket) => {
      results.push(error ?? sockets.indexOf(socket));
      if (error) return;
      expect(signal.aborted).toBe(false);
      const usable = { hasRef: true, isSecure: true, readableLength: 0, writable: true };
      expect({ ...socket }).toMatchObject({ ...usable, isTaken: false });
      socket.isTaken = true;
    });
    return { abort: () => aborter.abort(null), results, signal };
  };
  const kept = () => sockets.filter(({ isTaken, writable }) => writable && !isTaken);
  return { handshakes, kept, request, sockets };
}

function runRandomEvents(seed: number, handshakes: Handshakes): void {
  const { below, pick } = randomFrom(seed);
  const { kept, request } = createOrigin(pick([1, 3]), handshakes);
  const requests = [];
  const waiting = () => requests.filter(({ results }) => results.length === 0);
  const start = () => requests.push(request({ connecting: !below(3), isRenewal: !below(3) }));
  const abort = () => pick(waiting())?.abort();
  const events = [
    ...[start, start, start, abort, abort],
    () => pick(kept().filter(({ isSecure }) => !isSecure))?.finish(),
    () => pick(kept())?.emit(pick(["error", "close"]), new Error("failed")),
    () =>
      Object.assign(pick(kept().filter(({ isSecure }) => isSecure)) ?? {}, { readableLength: 1 }),
    () => jest.advanceTimersByTime(below(5_000)),
  ];
  for (let step = 0; step < 100 || waiting().length > 0; step++) {
    (step < 100 ? pick(events) : abort)();
    expect(kept().length - waiting().length).toBeLessThanOrEqual(SPARES_MAX);
    expect(kept().some(({ hasRef }) => hasRef)).toBe(waiting().length > 0);
    const isWrong = ({ connecting, isSecure }) => (waiting().length > 0 ? isSecure : connecting);
    expect(kept().some(isWrong)).toBe(false);
  }
  jest.advanceTimersByTime(RECOVERY_MS_MAX);
  expect(kept()).toHaveLength(0);
  for (const { results, signal } of requests) {
    expect([results.length, getEventListeners(signal, "abort").length]).toEqual([1, 0]);
  }
}

export function runSeeds(mutation = {}): void {
  for (let seed = 0; seed < 200; seed++) {
    runRandomEvents(seed, Object.assign(new Handshakes(), mutation));
  }
}

const STEP_MS = 50;

/**
 * Calls retry while every new connection is stuck for good. Returns how long after the end of that
 * fault the last call has its connection.
 */
export function recoverFromStall({ request, sockets }, { attemptMs, faultMs, pauseMs, startsMs }) {
  let calls = startsMs.map((nextMs) => ({ attempt: null, nextMs }));
  let firstWorking = 0;
  for (let nowMs = 0; ; nowMs += STEP_MS) {
    for (const call of calls.filter(({ nextMs }) => nextMs <= nowMs)) {
      call.attempt?.abort();
      call.nextMs = nowMs + (call.attempt ? pauseMs : attemptMs);
      call.attempt = call.attempt ? null : request();
    }
    if (nowMs < faultMs) firstWorking = sockets.length;
    while (firstWorking < sockets.length) sockets[firstWorking++].finish();
    calls = calls.filter(({ attempt }) => !attempt?.results.length);
    if (calls.length === 0) return nowMs - faultMs;
    jest.advanceTimersByTime(STEP_MS);
  }
}

export function checkRecoveries(mutation = {}): void {
  for (let seed = 0; seed < 200; seed++) {
    const { below, pick } = randomFrom(seed);
    const origin = createOrigin(1, Object.assign(new Handshakes(), mutation));
    // The second stall meets the spares of the first.
    for (let round = 0; round < 2; round++) {
      const faultMs = STEP_MS * (1 + below(pick([20, 200, 1000])));
      const attemptMs = pick([300, 2000, 5000]);
      const pauseMs = pick([50, 1000]);
      const startsMs = Array.from({ length: pick([1, 5, 30]) }, () => below(faultMs));
      const waitMs = recoverFromStall(origin, { attemptMs, faultMs, pauseMs, startsMs });
      expect(waitMs, `seed ${seed}`).toBeLessThanOrEqual(faultMs + attemptMs + pauseMs);
    }
  }
}
