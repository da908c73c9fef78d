/** Resolves the names of peers and servers, without a cache while the name server responds. */
import { isIP } from "node:net";
import { setTimeout } from "node:timers/promises";
import { cLibrary } from "../libc";
import { Dependency, HUNG_MS } from "./dependency";

type Lookup = (host: string) => Promise<readonly string[]>;

/** Bun's own lookups run in the pool that also syncs the log, so they are only the fallback. */
async function systemLookup(host: string): Promise<readonly string[]> {
  const library = cLibrary();
  if (library === null) {
    const found = await Bun.dns.lookup(host, { backend: "system", socketType: "tcp" });
    return found.map(({ address }) => address);
  }
  const resolver = new Dependency(`the name lookup of ${host}`, "its current address is unknown");
  const found = await resolver.call("lookup", host, library.name);
  // Not every C library knows that these names are loopback addresses (RFC 6761, section 6.3).
  return found.length === 0 && host.endsWith(".localhost") ? ["127.0.0.1", "::1"] : found;
}

/** Once a lookup has taken this long, dials use the host's last known addresses. */
export const SLOW_LOOKUP_MS = 1_000;

interface PendingLookup {
  readonly addresses: Promise<readonly string[]>;
  readonly startedMs: number;
}

/** Resolves host names. Concurrent dials share one lookup. */
export class HostResolver {
  readonly #pending = new Map<string, PendingLookup>();
  readonly #known = new Map<string, readonly string[]>();
  readonly #dials = new Map<string, number>();

  constructor(
    private readonly lookup: Lookup = systemLookup,
    private readonly nowMs: () => number = () => performance.now(),
  ) {}

  /**
   * Returns the current addresses of `host`, or none if the lookup fails. Each call starts with
   * the next address, so one that drops packets cannot block every dial. Unless `mustBeFresh`
   * is set, a slow lookup returns the last known addresses.
   */
  async resolve(host: string, mustBeFresh = false): Promise<readonly string[]> {
    if (isIP(host) !== 0) return [host];
    const addresses = await this.#findAddresses(host, mustBeFresh);
    const dials = this.#dials.get(host) ?? 0;
    this.#dials.set(host, dials + 1);
    const first = dials % Math.max(1, addresses.length);
    return [...addresses.slice(first), ...addresses.slice(0, first)];
  }

  async #findAddresses(host: string, mustBeFresh: boolean): Promise<readonly string[]> {
    const { addresses, startedMs } = this.#pending.get(host) ?? this.#startLookup(host);
    const waitedMs = this.nowMs() - startedMs;
    const known = mustBeFresh ? undefined : this.#known.get(host);
    // Without a bound, the dials that wait for a hung lookup would accumulate.
    if (known === undefined) return waitedMs < HUNG_MS ? addresses : [];
    if (waitedMs >= SLOW_LOOKUP_MS) return known;
    return Promise.race([addresses, setTimeout(SLOW_LOOKUP_MS - waitedMs, known, { ref: false })]);
  }

  #startLookup(host: string): PendingLookup {
    const addresses = this.lookup(host)
      // The caller reports that the host was not found, and dials again.
      .catch(() => [])
      .then((found) => {
        this.#pending.delete(host);
        if (found.length > 0) this.#known.set(host, found);
        return found;
      });
    const pending = { addresses, startedMs: this.nowMs() };
    this.#pending.set(host, pending);
    return pending;
  }
}
