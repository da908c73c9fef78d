/**
 * State machine for an inbound peer connection. The node receives messages on it and writes only
 * handshake replies and pongs. Time and size limits apply until the handshake completes.
 */
import { assertEvent, assign, emit, setup } from "xstate";
import { assert } from "../../base/assert";
import type { Refusal } from "../../model/messages";
import { ignoring } from "../ignored-events";
import { seconds } from "./connection.machine";

export interface AcceptanceTimings {
  /** Maximum time from accepting the connection to receiving the peer's hello. */
  readonly handshakeTimeoutMs: number;
  /** The peer pings about once a second, so it is considered dead after this much silence. */
  readonly silenceTimeoutMs: number;
  /** Maximum time to flush a refusal, or queued data at shutdown. */
  readonly flushTimeoutMs: number;
}
export const defaultAcceptanceTimings: AcceptanceTimings = {
  handshakeTimeoutMs: 5_000,
  silenceTimeoutMs: 3_000,
  flushTimeoutMs: 1_000,
};

export interface AcceptanceContext {
  readonly timings: AcceptanceTimings;
  /** Human-readable reason for closing the link, or null while it is open. */
  readonly reason: string | null;
  /** Whether the peer caused the link to close, which is worth logging. */
  readonly faulty: boolean;
}

export type AcceptanceEvent =
  | { readonly type: "greeting.accepted" }
  | { readonly type: "greeting.refused"; readonly refusal: Refusal }
  /** Data arrived. Sent once after each `listen` effect. */
  | { readonly type: "bytes.received" }
  | { readonly type: "ping.received" }
  /** The same peer has opened a newer link. */
  | { readonly type: "link.replaced" }
  | { readonly type: "stream.closed"; readonly reason: string }
  /** The peer violated the protocol, and the stream was closed. */
  | { readonly type: "stream.faulted"; readonly reason: string }
  | { readonly type: "stop.requested" };

export type AcceptanceEffect =
  | { readonly type: "sendHelloAccepted" }
  | { readonly type: "sendRefusal"; readonly refusal: Refusal }
  | { readonly type: "sendPong" }
  /** Requests a `bytes.received` event when data next arrives. */
  | { readonly type: "listen" }
  /** Closes the stream immediately, if it is open. */
  | { readonly type: "dropStream" }
  /** Closes the stream after flushing queued data. */
  | { readonly type: "finishStream" }
  | { readonly type: "reportClosed"; readonly reason: string; readonly faulty: boolean };

const acceptanceSetup = setup({
  types: {
    context: {} as AcceptanceContext,
    events: {} as AcceptanceEvent,
    emitted: {} as AcceptanceEffect,
    input: {} as AcceptanceTimings,
  },
  delays: {
    handshakeTimeout: ({ context }) => context.timings.handshakeTimeoutMs,
    silenceTimeout: ({ context }) => context.timings.silenceTimeoutMs,
    flushTimeout: ({ context }) => context.timings.flushTimeoutMs,
  },
  actions: {
    noteReason: assign(({ event }) => {
      assertEvent(event, "stream.closed");
      return { reason: event.reason };
    }),
    noteFault: assign(({ event }) => {
      assertEvent(event, "stream.faulted");
      return { reason: event.reason, faulty: true };
    }),
    noteRefusal: assign(({ event }) => {
      assertEvent(event, "greeting.refused");
      return { reason: `refused: ${event.refusal.detail}`, faulty: true };
    }),
    noteHandshakeTimeout: assign(({ context }) => ({
      reason: `no handshake within ${seconds(context.timings.handshakeTimeoutMs)}`,
      faulty: true,
    })),
    noteSilence: assign(({ context }) => ({
      reason: `silent for ${seconds(context.timings.silenceTimeoutMs)}`,
      faulty: true,
    })),
    noteReplaced: assign({ reason: "replaced by a newer connection of the same node" }),
    noteStop: assign({ reason: "this node is stopping" }),
    sendHelloAccepted: emit({ type: "sendHelloAccepted" }),
    sendRefusal: emit(({ event }) => {
      assertEvent(event, "greeting.refused");
      return { type: "sendRefusal", refusal: event.refusal };
    }),
    sendPong: emit({ type: "sendPong" }),
    listen: emit({ type: "listen" }),
    dropStream: emit({ type: "dropStream" }),
    finishStream: emit({ type: "finishStream" }),
    reportClosed: emit(({ context: { reason, faulty } }) => {
      assert(reason !== null, "a closed link has a reason");
      return { type: "reportClosed", reason, faulty };
    }),
  },
});

export const acceptanceMachine = acceptanceSetup.createMachine({
  id: "acceptance",
  context: ({ input }) => ({ timings: input, reason: null, faulty: false }),
  initial: "greeting",
  states: {
    greeting: {
      after: { handshakeTimeout: { target: "closed", actions: "noteHandshakeTimeout" } },
      on: {
        "greeting.accepted": "open",
        "greeting.refused": { target: "closing", actions: ["noteRefusal", "sendRefusal"] },
        "stream.closed": { target: "closed", actions: "noteReason" },
        "stream.faulted": { target: "closed", actions: "noteFault" },
        "stop.requested": { target: "closed", actions: "noteStop" },
        ...ignoring("bytes.received", "ping.received", "link.replaced"),
      },
    },
    open: {
      entry: "sendHelloAccepted",
      on: {
        "ping.received": { actions: "sendPong" },
        "link.replaced": { target: "closed", actions: "noteReplaced" },
        "stream.closed": { target: "closed", actions: "noteReason" },
        "stream.faulted": { target: "closed", actions: "noteFault" },
        "stop.requested": { target: "closing", actions: "noteStop" },
        ...ignoring("greeting.accepted", "greeting.refused"),
      },
      initial: "heard",
      states: {
        // Data arrives too often to reset a timer each time, so only `quiet` listens for it.
        heard: {
          after: { silenceTimeout: "quiet" },
          on: ignoring("bytes.received"),
        },
        quiet: {
          entry: "listen",
          after: { silenceTimeout: { target: "#acceptance.closed", actions: "noteSilence" } },
          on: { "bytes.received": "heard" },
        },
      },
    },
    closing: {
      entry: "finishStream",
      after: { flushTimeout: "closed" },
      on: {
        "stream.closed": "closed",
        "stream.faulted": "closed",
        ...ignoring("greeting.accepted", "greeting.refused", "bytes.received"),
        ...ignoring("ping.received", "link.replaced", "stop.requested"),
      },
    },
    closed: {
      type: "final",
      entry: ["dropStream", "reportClosed"],
    },
  },
});
