/** Parses endpoints and rotates through them. */
import { expandBarePort } from "../../base/bare-port";

/** The nodes that `balsa cluster` starts by default. */
export const LOCAL_ENDPOINTS = "127.0.0.1:8081,127.0.0.1:8082,127.0.0.1:8083";

type Scheme = "http" | "https";

/**
 * Normalizes `host:port`, an `http(s)` URL or a bare port, which means 127.0.0.1, to an origin.
 * Returns null for anything else.
 */
export function parseEndpoint(input: string, scheme: Scheme = "http"): string | null {
  const trimmed = expandBarePort(input.trim());
  const text = /^https?:\/\//i.test(trimmed) ? trimmed : `${scheme}://${trimmed}`;
  if (!URL.canParse(text)) return null;
  const url = new URL(text);
  const isBare =
    url.pathname === "/" && url.search === "" && url.hash === "" && url.username === "";
  return isBare && !trimmed.endsWith("?") && !trimmed.endsWith("#") ? url.origin : null;
}

/**
 * A rotation of endpoints. The client stays with an endpoint until it fails, so calls do not keep
 * retrying a dead node. Any node can serve a request, but see `LeaderSearch` for writes.
 */
export class Endpoints {
  readonly all: readonly string[];
  private index = 0;

  /**
   * `scheme` is the default for endpoints without one. Throws a `TypeError` for an invalid endpoint
   * or an empty list.
   */
  constructor(texts: readonly string[] | undefined, scheme?: Scheme) {
    // An environment variable passed here by mistake is a string or undefined.
    if (typeof texts !== "object" || texts === null) {
      const advice =
        typeof texts === "string"
          ? "split a list at its commas"
          : "check that your setting is loaded, or omit the option to use BALSA_ENDPOINTS";
      const actual = typeof texts === "string" ? "a string" : texts;
      throw new TypeError(`endpoints must be an array of strings, not ${actual}; ${advice}`);
    }
    const parsed = texts.map((text) => {
      const endpoint = typeof text === "string" ? parseEndpoint(text, scheme) : null;
      if (endpoint === null && String(text).includes("@")) {
        throw new TypeError("an endpoint must not contain credentials: use the token option");
      }
      if (endpoint === null) {
        const hint = /[^/]\/[^/]/.test(text) ? "; it cannot have a path" : "";
        throw new TypeError(
          `${JSON.stringify(text)} is not an endpoint such as 127.0.0.1:8081${hint}`,
        );
      }
      return endpoint;
    });
    this.all = [...new Set(parsed)];
    if (this.all.length === 0) throw new TypeError("a client needs at least one endpoint");
  }

  /** All endpoints, starting with the current one. */
  get inOrder(): readonly string[] {
    const start = this.index % this.all.length;
    return [...this.all.slice(start), ...this.all.slice(0, start)];
  }

  get current(): string {
    return this.all[this.index % this.all.length] ?? "";
  }

  moveTo(endpoint: string): void {
    this.index = this.all.indexOf(endpoint);
  }

  /** Advances to the next endpoint, unless a concurrent call has already moved past `failed`. */
  failOver(failed: string): void {
    if (this.current === failed) this.index = (this.index + 1) % this.all.length;
  }
}
