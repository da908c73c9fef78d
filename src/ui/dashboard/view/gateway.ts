/** Chooses the addresses that the page is loaded from and sends its requests to. */

interface Candidate {
  readonly id: number | null;
  /** Empty for the page's own node. */
  readonly origin: string;
  readonly isFresh: boolean;
}

/**
 * Chooses the origin for requests. Among the nodes with a recent frame, it prefers the page's own,
 * then the current gateway, then the first. If there is none and `current` has failed, it tries the
 * next candidate.
 */
export function chooseGateway(
  candidates: readonly Candidate[],
  current: string,
  hasFailed: boolean,
): string {
  const fresh = candidates.filter(
    ({ isFresh, origin }) => isFresh && !(hasFailed && origin === current),
  );
  const own = fresh.find(({ origin }) => origin === "");
  if (own !== undefined) return own.origin;
  if (fresh.some(({ origin }) => origin === current)) return current;
  const [first] = fresh;
  if (first !== undefined) return first.origin;
  if (!hasFailed) return current;
  const at = candidates.findIndex(({ origin }) => origin === current);
  return candidates[(at + 1) % candidates.length]?.origin ?? current;
}

const LOOPBACK = new Set(["localhost", "127.0.0.1", "[::1]"]);

/**
 * Returns the host to reload the page from, or null to stay. Other nodes accept cross-origin
 * requests only from advertised addresses, so `localhost` must become `127.0.0.1`.
 */
export function betterHost(loaded: string, announced: string | null): string | null {
  if (announced === null || announced === loaded) return null;
  const [from, to] = [splitHost(loaded), splitHost(announced)];
  const isSameMachine = LOOPBACK.has(from.name) && LOOPBACK.has(to.name);
  return isSameMachine && from.port === to.port ? announced : null;
}

function splitHost(host: string) {
  const colon = host.lastIndexOf(":");
  return { name: host.slice(0, colon), port: host.slice(colon) };
}
