/** What a client needs of the world: the network, time and chance. Tests bring their own. */

import { bun } from "../base/bun";
import { isLoopback, proxyIn } from "./proxy";

/** The part of `fetch` that is used: one request, one answer, no retries of its own. */
export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

export interface Timers {
  /** Monotonic, in ms, from an arbitrary start. */
  nowMs(): number;
  /** Wall time in ms since the epoch. */
  wallMs(): number;
  /** Runs `callback` once after `delayMs`; the function returned takes that back. */
  after(delayMs: number, callback: () => void): () => void;
  /**
   * Returns a signal that aborts when a simulated process is discarded, so that pauses whose timers
   * will never fire remove their listeners.
   *
   * @internal
   */
  discardSignal?(): AbortSignal;
}

export interface Surroundings extends Timers {
  readonly fetch: Fetch;
  /** The HTTP proxy that `fetch` uses for an endpoint, for messages; none where absent. */
  readonly proxyOf?: (endpoint: string) => string | null;
  /** The origin of the web page that the client runs in; null or absent elsewhere. */
  readonly pageOrigin?: string | null;
  /** From 0 up to, but not including, 1. */
  random(): number;
  /** Reads the JSON of an answer; `JSON.parse` where absent. */
  readonly readJson?: (json: string) => unknown;
  /** A name that no other write of any client bears. */
  drawIdempotencyKey(): string;
}

const { location } = globalThis as { readonly location?: { readonly origin: string } };

/** An option of Bun's `fetch`, which others ignore. */
const NO_PROXY = { proxy: false } as const;

/** Bun, Node and browsers alike. */
export const realSurroundings: Surroundings = {
  fetch: (url, init) => fetch(url, isLoopback(url) ? { ...init, ...NO_PROXY } : init),
  // Bun's `fetch` follows the environment; Node's only if it is told to.
  proxyOf: (endpoint) =>
    bun === undefined || isLoopback(endpoint) ? null : proxyIn(bun.env, endpoint),
  pageOrigin: location?.origin ?? null,
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  after: (delayMs, callback) => {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  },
  random: () => Math.random(),
  // Not by `randomUUID`, which browsers keep from pages that came by plain HTTP.
  drawIdempotencyKey: () =>
    Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) =>
      byte.toString(16).padStart(2, "0"),
    ).join(""),
};

/** Resolves after `delayMs`, or at once when `signal` is aborted. */
export function pause(timers: Timers, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) {
      resolve();
      return;
    }
    const end = () => {
      takeBack();
      signal?.removeEventListener("abort", end);
      resolve();
    };
    const takeBack = timers.after(delayMs, end);
    signal?.addEventListener(
      "abort",
      end,
      timers.discardSignal && { signal: timers.discardSignal() },
    );
  });
}
