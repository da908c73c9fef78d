/**
 * Name resolution without Bun's cache. Bun keeps a name's addresses for 30 s, so it would keep
 * dialling the old address of a node that has returned with a new one.
 */
import { ptr } from "bun:ffi";
import { isIP } from "node:net";
import { cLibrary } from "../libc";

/**
 * Makes `fetch` resolve names for each new connection. Call it before the process's first
 * request. Bun reads the flag from the C environment, which `process.env` does not write to.
 */
export function disableDnsCache(): void {
  const name = Buffer.from("BUN_FEATURE_FLAG_DISABLE_DNS_CACHE\0");
  const value = Buffer.from("1\0");
  cLibrary()?.setenv(ptr(name), ptr(value), 0);
}

type Lookup = (host: string) => Promise<readonly { readonly address: string }[]>;

const systemLookup: Lookup = (host) =>
  Bun.dns.lookup(host, { backend: "system", socketType: "tcp" });

/**
 * Resolves the hosts of peers. A lookup occupies a thread that disk writes also use, and links
 * redial faster than an unresponsive name server times out, so a host has one lookup at a time.
 */
export class HostResolver {
  readonly #pending = new Map<string, Promise<readonly string[]>>();
  readonly #dials = new Map<string, number>();

  constructor(private readonly lookup: Lookup = systemLookup) {}

  /**
   * Returns the current addresses of `host`, or none if the lookup fails. Each call starts with
   * the next address, so one that drops packets cannot block every dial.
   */
  async resolve(host: string): Promise<readonly string[]> {
    if (isIP(host) !== 0) return [host];
    const pending = this.#pending.get(host) ?? this.#addressesOf(host);
    this.#pending.set(host, pending);
    const addresses = await pending;
    this.#pending.delete(host);
    const dials = this.#dials.get(host) ?? 0;
    this.#dials.set(host, dials + 1);
    const first = dials % Math.max(1, addresses.length);
    return [...addresses.slice(first), ...addresses.slice(0, first)];
  }

  async #addressesOf(host: string): Promise<readonly string[]> {
    try {
      return (await this.lookup(host)).map(({ address }) => address);
    } catch {
      // The link reports that the host was not found, and dials again.
      return [];
    }
  }
}
