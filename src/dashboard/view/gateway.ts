/** Chooses the addresses that the page is loaded from and sends its requests to. */

interface Candidate {
  readonly id: number | null;
  /** Empty for the page's own node. */
  readonly origin: string;
  readonly isFresh: boolean;
}

/**
 * The origin to send requests to: the page's own node while it is fresh, else the current gateway
 * while it is, else the first fresh node. If none is fresh and `current` has failed, the next one.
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
 * The host to load the page from instead of `loaded`; null to stay. The other nodes accept requests
 * from pages at the address that a node announces, so `localhost` must become `127.0.0.1`.
 */
export function betterHost(loaded: string, announced: string | null): string | null {
  if (announced === null || announced === loaded) return null;
  const [from, to] = [partsOf(loaded), partsOf(announced)];
  const isSameMachine = LOOPBACK.has(from.name) && LOOPBACK.has(to.name);
  return isSameMachine && from.port === to.port ? announced : null;
}

function partsOf(host: string) {
  const colon = host.lastIndexOf(":");
  return { name: host.slice(0, colon), port: host.slice(colon) };
}
