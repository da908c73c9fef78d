/** Reports the protections that `--insecure` has waived, and that are really missing. */

/** What the flags leave open to other machines. */
export interface Reachability {
  /** Whether they reach a client port without a client certificate. */
  readonly admitsAnyone: boolean;
  readonly hasPlainClients: boolean;
  readonly hasPlainPeers: boolean;
}

/** Returns a warning, or null if the ports are local or fully protected. */
export function describeExposure(
  { admitsAnyone, hasPlainClients, hasPlainPeers }: Reachability,
  needsAccounts: boolean,
): string | null {
  const missing = [
    ...(hasPlainClients ? ["TLS"] : []),
    ...(admitsAnyone && !needsAccounts ? ["accounts"] : []),
  ].join(" and ");
  const risks = [
    ...(missing ? [`clients on other machines reach this node without ${missing}`] : []),
    ...(hasPlainPeers ? ["anyone who reaches the peer port can act as a node"] : []),
  ];
  if (risks.length === 0) return null;
  const advice = "keep its ports on a private network, or see docs/operations/security.md";
  return `${risks.join(", and ")}: ${advice}`;
}
