/**
 * State machine for an outbound peer connection, on which this node sends its messages.
 *
 * The normal cycle is connecting → handshaking → open → backoff → connecting. `refused` waits
 * longer than `backoff`, because a refusal needs an operator or a restart to fix it. The actor owns
 * the stream, reports stream activity as events, and executes the effects.
 */
import { assertEvent, assign, emit, setup } from "xstate";
import { assert } from "../../base/assert";
import type { Hello, Refusal } from "../../model/messages";
import { ignoring } from "../ignored-events";
import { type BackoffBounds, drawBackoff, jitter, type RandomState, seedRandom } from "../random";

export interface ConnectionTimings extends BackoffBounds {
  readonly connectTimeoutMs: number;
  readonly handshakeTimeoutMs: number;
  /** Delay between a pong and the next ping. */
  readonly pingIntervalMs: number;
  /** The link closes if a ping is unanswered this long, unless the peer is still reading data. */
  readonly silenceTimeoutMs: number;
  /** Maximum retry delay after a refused handshake. */
  readonly refusedRetryMs: number;
  /** The backoff resets after the link has been open this long. */
  readonly stableAfterMs: number;
  /** Maximum time to flush queued data at shutdown. */
  readonly flushTimeoutMs: number;
}
export const defaultConnectionTimings: ConnectionTimings = {
  // An inquiry needs the most round trips: TCP, TLS and its own. Each may take 1 s.
  connectTimeoutMs: 4_000,
  handshakeTimeoutMs: 4_000,
  pingIntervalMs: 1_000,
  silenceTimeoutMs: 3_000,
  backoffMsMin: 50,
  backoffMsMax: 1_000,
  refusedRetryMs: 5_000,
  stableAfterMs: 5_000,
  flushTimeoutMs: 1_000,
};

export interface ConnectionContext {
  readonly timings: ConnectionTimings;
  readonly random: RandomState;
  /** Consecutive connections that failed before becoming stable. */
  readonly failures: number;
  /** The current or most recent retry delay, including jitter. */
  readonly retryDelayMs: number;
  /** Human-readable reason why the link is down. Null if it is open or has not failed yet. */
  readonly reason: string | null;
  /** Whether `reason` is that the peer accepted the connection but did not respond. */
  readonly isUnresponsive: boolean;
  readonly refusal: Refusal | null;
  /** The side that made the latest refusal. */
  readonly refusedBy?: HandshakeRefusal["by"];
}

export interface ConnectionInput {
  readonly seed: number | string;
  readonly timings: ConnectionTimings;
}

/** A refused handshake, and the side that refused it. */
export interface HandshakeRefusal {
  readonly refusal: Refusal;
  readonly by: "peer" | "us";
}

export type ConnectionEvent =
  | { readonly type: "stream.opened" }
  /** The stream closed or failed to open. `reason` is human-readable. */
  | { readonly type: "stream.closed"; readonly reason: string }
  /** The peer resumed reading after backpressure. */
  | { readonly type: "stream.drained" }
  /** The handshake succeeded on both sides. */
  | { readonly type: "greeting.accepted"; readonly hello: Hello }
  | ({ readonly type: "greeting.refused" } & HandshakeRefusal)
  | { readonly type: "pong.received" }
  /** The peer connected to this node, which shows that it is running. */
  | { readonly type: "peer.met" }
  /** The node must know now whether the peer is still running. */
  | { readonly type: "redial.requested" }
  | { readonly type: "stop.requested" };

export type ConnectionEffect =
  | { readonly type: "dial" }
  | { readonly type: "sendHello" }
  | { readonly type: "sendPing" }
  | { readonly type: "reportOpen"; readonly hello: Hello }
  | { readonly type: "reportLost"; readonly reason: string }
  | ({ readonly type: "reportRefusal" } & HandshakeRefusal)
  /** Closes the stream immediately, if it is open. */
  | { readonly type: "dropStream" }
  /** Closes the stream after flushing queued data. */
  | { readonly type: "finishStream" }
  | { readonly type: "reportStopped" };

export const seconds = (ms: number): string => `${ms / 1_000} s`;

/** Replaces all that the context says about why the link is down. */
const withReason = (reason: string | null) => ({ reason, isUnresponsive: false, refusal: null });

const connectionSetup = setup({
  types: {
    context: {} as ConnectionContext,
    events: {} as ConnectionEvent,
    emitted: {} as ConnectionEffect,
    input: {} as ConnectionInput,
  },
  delays: {
    connectTimeout: ({ context }) => context.timings.connectTimeoutMs,
    handshakeTimeout: ({ context }) => context.timings.handshakeTimeoutMs,
    pingInterval: ({ context }) => context.timings.pingIntervalMs,
    silenceTimeout: ({ context }) => context.timings.silenceTimeoutMs,
    stableAfter: ({ context }) => context.timings.stableAfterMs,
    flushTimeout: ({ context }) => context.timings.flushTimeoutMs,
    retryDelay: ({ context }) => context.retryDelayMs,
  },
  actions: {
    noteReason: assign(({ event }) => {
      assertEvent(event, "stream.closed");
      return withReason(event.reason);
    }),
    noteConnectTimeout: assign(({ context }) =>
      withReason(`no connection within ${seconds(context.timings.connectTimeoutMs)}`),
    ),
    noteHandshakeTimeout: assign(({ context }) => ({
      ...withReason(`no handshake within ${seconds(context.timings.handshakeTimeoutMs)}`),
      isUnresponsive: true,
    })),
    noteSilence: assign(({ context }) => ({
      reason: `silent for ${seconds(context.timings.silenceTimeoutMs)}`,
    })),
    noteRefusal: assign(({ event }) => {
      assertEvent(event, "greeting.refused");
      return { ...withReason(event.refusal.detail), refusal: event.refusal, refusedBy: event.by };
    }),
    forgetReason: assign(withReason(null)),
    noteStop: assign({ reason: "this node is stopping", isUnresponsive: false }),
    forgetFailures: assign({ failures: 0 }),
    drawBackoff: assign(({ context }) => {
      const failures = context.failures + 1;
      const [retryDelayMs, random] = drawBackoff(context.timings, failures, context.random);
      return { failures, retryDelayMs, random };
    }),
    drawRefusedDelay: assign(({ context }) => {
      const [retryDelayMs, random] = jitter(context.timings.refusedRetryMs, context.random);
      return { retryDelayMs, random };
    }),
    dial: emit({ type: "dial" }),
    sendHello: emit({ type: "sendHello" }),
    sendPing: emit({ type: "sendPing" }),
    dropStream: emit({ type: "dropStream" }),
    finishStream: emit({ type: "finishStream" }),
    reportOpen: emit(({ event }) => {
      assertEvent(event, "greeting.accepted");
      return { type: "reportOpen", hello: event.hello };
    }),
    reportLost: emit(({ context }) => {
      assert(context.reason !== null, "a lost link has a reason");
      return { type: "reportLost", reason: context.reason };
    }),
    reportRefusal: emit(({ event }) => {
      assertEvent(event, "greeting.refused");
      return { type: "reportRefusal", refusal: event.refusal, by: event.by };
    }),
    reportStopped: emit({ type: "reportStopped" }),
  },
});

export const connectionMachine = connectionSetup.createMachine({
  id: "connection",
  context: ({ input }) => ({
    timings: input.timings,
    random: seedRandom(input.seed),
    failures: 0,
    retryDelayMs: 0,
    ...withReason(null),
  }),
  initial: "connecting",
  on: ignoring("redial.requested"),
  states: {
    connecting: {
      entry: "dial",
      after: { connectTimeout: { target: "backoff", actions: "noteConnectTimeout" } },
      on: {
        "stream.opened": "handshaking",
        "stream.closed": { target: "backoff", actions: "noteReason" },
        "stop.requested": "stopped",
        ...ignoring("peer.met", "greeting.accepted", "greeting.refused"),
        ...ignoring("stream.drained", "pong.received"),
      },
    },
    handshaking: {
      entry: "sendHello",
      after: { handshakeTimeout: { target: "backoff", actions: "noteHandshakeTimeout" } },
      on: {
        "greeting.accepted": { target: "open", actions: ["forgetReason", "reportOpen"] },
        "greeting.refused": { target: "refused", actions: ["noteRefusal", "reportRefusal"] },
        "stream.closed": { target: "backoff", actions: "noteReason" },
        "stop.requested": "stopped",
        ...ignoring("peer.met", "stream.opened", "stream.drained", "pong.received"),
      },
    },
    open: {
      after: { stableAfter: { actions: "forgetFailures" } },
      on: {
        "stream.closed": { target: "backoff", actions: ["noteReason", "reportLost"] },
        "stop.requested": { target: "stopping", actions: ["noteStop", "reportLost"] },
        ...ignoring("peer.met", "stream.opened", "greeting.accepted", "greeting.refused"),
      },
      initial: "heard",
      states: {
        heard: {
          after: { pingInterval: "asked" },
          on: ignoring("pong.received", "stream.drained"),
        },
        asked: {
          entry: "sendPing",
          initial: "waiting",
          on: { "pong.received": "heard" },
          states: {
            waiting: {
              after: {
                silenceTimeout: {
                  target: "#connection.backoff",
                  actions: ["noteSilence", "reportLost"],
                },
              },
              // The ping may be queued after a lot of data. A peer that keeps reading is alive.
              on: { "stream.drained": { target: "waiting", reenter: true } },
            },
          },
        },
      },
    },
    backoff: {
      entry: ["dropStream", "drawBackoff"],
      after: { retryDelay: "connecting" },
      on: {
        "peer.met": "connecting",
        "redial.requested": "connecting",
        "stop.requested": "stopped",
        ...ignoring("stream.opened", "stream.closed", "stream.drained"),
        ...ignoring("greeting.accepted", "greeting.refused", "pong.received"),
      },
    },
    refused: {
      entry: ["dropStream", "drawRefusedDelay"],
      after: { retryDelay: "connecting" },
      on: {
        "peer.met": "connecting",
        "stop.requested": "stopped",
        ...ignoring("stream.opened", "stream.closed", "stream.drained"),
        ...ignoring("greeting.accepted", "greeting.refused", "pong.received"),
      },
    },
    stopping: {
      entry: "finishStream",
      after: { flushTimeout: "stopped" },
      on: {
        "stream.closed": "stopped",
        ...ignoring("stop.requested", "peer.met", "stream.opened", "stream.drained"),
        ...ignoring("greeting.accepted", "greeting.refused", "pong.received"),
      },
    },
    stopped: {
      type: "final",
      entry: ["dropStream", "reportStopped"],
    },
  },
});
