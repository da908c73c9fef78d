/** Explains which links to peers have a long round trip or little bandwidth. */

import type { PeerReachability } from "../../actors/members/peer-reachability";
import { duration } from "../../actors/runtime/status-messages";
import type { HealthCheck, ProgressInputs } from "./evidence";

/** The threshold of the alert `BalsaSlowPeer`. */
export const SLOW_ROUND_TRIP_MS = 250;

/** Returns one fact for each peer with a slow link, and none on a healthy network. */
export function explainNetwork({ diagnostics }: ProgressInputs): readonly HealthCheck[] {
  // An operator who has raised the election timeout expects longer round trips.
  const slowMs = Math.max(SLOW_ROUND_TRIP_MS, diagnostics.timing.electionTimeoutMs / 2);
  return diagnostics.peers.flatMap((peer) => {
    const { id, link } = peer;
    if (link?.state !== "open") return [];
    const roundTripMs = link.roundTripMs ?? null;
    const problems = [
      describeBandwidth(peer, "to") ?? describeBandwidth(peer, "from"),
      roundTripMs !== null && roundTripMs > slowMs
        ? `round trips to node ${id} are slow: they take ${duration(roundTripMs)}`
        : null,
    ].filter((problem) => problem !== null);
    if (problems.length === 0) return [];
    const numbers = {
      round_trip_ms: roundTripMs === null ? null : Math.round(roundTripMs),
      outbound_bytes_per_second: link.outboundBytesPerSecond ?? null,
      inbound_bytes_per_second: link.inboundBytesPerSecond ?? null,
    };
    return [{ about: `network/${id}`, ok: false, says: problems.join("; "), numbers }];
  });
}

/** Example: "the link to node 2 is slow: it carries 1 Mbit/s". Null unless the bandwidth is low. */
export function describeBandwidth(
  { id, link }: PeerReachability,
  direction: "to" | "from",
): string | null {
  const rate = direction === "to" ? link?.outboundBytesPerSecond : link?.inboundBytesPerSecond;
  if (rate == null) return null;
  const megabits = Number(((rate * 8) / 1e6).toPrecision(2));
  return `the link ${direction} node ${id} is slow: it carries ${megabits} Mbit/s`;
}
