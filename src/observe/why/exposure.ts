/** Detects client ports that are exposed without TLS or authentication. */

/** How the client ports are configured. */
export interface Reachability {
  /** Whether other machines can connect to them. */
  readonly isReachable: boolean;
  readonly hasTls: boolean;
}

/** Returns a warning, or null if the ports are local or fully protected. */
export function describeExposure(
  { hasTls, isReachable }: Reachability,
  needsAccounts: boolean,
): string | null {
  if (!isReachable || (hasTls && needsAccounts)) return null;
  const missing = [...(hasTls ? [] : ["TLS"]), ...(needsAccounts ? [] : ["accounts"])];
  return (
    `clients on other machines reach this node without ${missing.join(" and ")}: ` +
    "keep its ports on a private network, or see docs/operations/security.md"
  );
}
