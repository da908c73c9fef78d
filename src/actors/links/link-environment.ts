/** Dependencies and limits shared by all links of a node. */
import { defaultFrameLimits, type FrameLimits } from "../../codec/frames";
import {
  type AcceptanceTimings,
  defaultAcceptanceTimings,
} from "../../machines/links/acceptance.machine";
import {
  type ConnectionTimings,
  defaultConnectionTimings,
} from "../../machines/links/connection.machine";
import type { Clock } from "../runtime/clock";
import type { MachineWatch } from "../runtime/machine-watch";
import type { ScheduleFlush } from "./framed-stream";
import type { StreamNetwork } from "./stream";

export interface LinkEnvironment {
  readonly network: StreamNetwork;
  readonly clock: Clock;
  readonly limits: LinkLimits;
  /** Seed for the backoff jitter. */
  readonly seed: number | string;
  readonly scheduleFlush: ScheduleFlush;
  readonly watch: MachineWatch | null;
}

export interface LinkLimits extends FrameLimits {
  /** Maximum frame size before the handshake completes. */
  readonly handshakeBytesMax: number;
  /** Maximum number of inbound connections, including those still in the handshake. */
  readonly acceptedLinksMax: number;
  /** How often the bytes of unfinished messages are reported: once per heartbeat interval. */
  readonly backlogReportMs: number;
  /** A slower link counts as failed. One uplink of 1 Mbit/s must suffice for four followers. */
  readonly linkBytesPerMsMin: number;
  /** A message that takes this long outlasts every election timeout. */
  readonly largeMessageMs: number;
  readonly connection: ConnectionTimings;
  readonly acceptance: AcceptanceTimings;
}
export const defaultLinkLimits: LinkLimits = {
  ...defaultFrameLimits,
  handshakeBytesMax: 64 * 1024,
  acceptedLinksMax: 64,
  backlogReportMs: 100,
  // 200 kbit/s.
  linkBytesPerMsMin: 25,
  largeMessageMs: 1000,
  connection: defaultConnectionTimings,
  acceptance: defaultAcceptanceTimings,
};

/** The default limits, with timeouts that allow for a round trip of up to one election timeout. */
export function linkLimitsFor(electionTimeoutMs: number): LinkLimits {
  const { acceptance, connection } = defaultLinkLimits;
  const atLeast = (ms: number, roundTrips: number) => Math.max(ms, roundTrips * electionTimeoutMs);
  return {
    ...defaultLinkLimits,
    largeMessageMs: 2 * electionTimeoutMs,
    connection: {
      ...connection,
      // Each allows two round trips: TCP and TLS for connecting, TLS and hello for the handshake.
      connectTimeoutMs: atLeast(connection.connectTimeoutMs, 2),
      handshakeTimeoutMs: atLeast(connection.handshakeTimeoutMs, 2),
      silenceTimeoutMs: atLeast(connection.silenceTimeoutMs, 1),
    },
    acceptance: {
      ...acceptance,
      handshakeTimeoutMs: atLeast(acceptance.handshakeTimeoutMs, 2),
      // The next ping is sent one interval after the response to the last one has arrived.
      silenceTimeoutMs: Math.max(
        acceptance.silenceTimeoutMs,
        electionTimeoutMs + 2 * connection.pingIntervalMs,
      ),
    },
  };
}
