/** The service on a simulated node, and the requests that its tests share. */

import { Service } from "../../../src/api/service/service";
import { RequestMetrics } from "../../../src/observe/requests";
import { bunClock } from "../../../src/platform/clock";
import { createCryptography } from "../../../src/platform/cryptography";
import { testNode } from "../rest/test-node";

/** By default the service waits in real time, and `call` sends no credentials. */
export function serviceOn(handle, { credentials = {}, timeoutMs = 1000, ...options } = {}) {
  const internalErrors = [];
  const service = new Service(handle, {
    clock: bunClock,
    cryptography: createCryptography(),
    requests: new RequestMetrics(),
    onInternalError: (error) => internalErrors.push(error),
    ...options,
  });
  const call = (request, more = {}) => service.call(credentials, request, { timeoutMs, ...more });
  const locks = {
    acquire: (
      request = {},
      { idempotencyKey = null, signal = new AbortController().signal } = {},
    ) => call({ ...LOCK, idempotencyKey, ...request }, { connection: { signal } }),
    release: (name, token) => call({ kind: "unlock", name, token }),
    releaseKey: (key) => call({ kind: "unlockKey", key }),
    proclaim: (name, { token, value }) => call({ kind: "proclaim", name, token, value }),
    queue: (name) => call({ kind: "lockQueue", name }),
    observe: (name, sink) => call({ kind: "observe", name, sink }),
  };
  return { call, internalErrors, locks, service };
}

export function testService({ limits, nodes, ...options } = {}) {
  const node = testNode({ limits, nodes });
  return { node, ...serviceOn(node.handle, options) };
}

export const text = (value) => ({ kind: "text", text: value });

const LOCK = { kind: "lock", name: "job", lease: { ttlMs: 5000 }, value: text(""), waitMs: 0 };

/** A request that becomes an entry of the log. */
export const command = (op, members) => ({
  kind: op,
  command: { op, idempotencyKey: null, ...members },
});

export const range = (key, end = null) => ({
  kind: "range",
  key,
  end,
  consistency: "linearizable",
});

/** Returns the error code of a call, or "ok". */
export const codeOf = (call) =>
  call.then(
    () => "ok",
    ({ code }) => code,
  );
