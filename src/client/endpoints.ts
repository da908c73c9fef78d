/** Which nodes a client asks, and whom it asks next. */

export type Scheme = "http" | "https";

/** `host:port` or an `http(s)` URL in its one spelling; null for anything else. */
export function parseEndpoint(written: string, scheme: Scheme = "http"): string | null {
  const trimmed = written.trim();
  const text = /^https?:\/\//i.test(trimmed) ? trimmed : `${scheme}://${trimmed}`;
  if (!URL.canParse(text)) return null;
  const url = new URL(text);
  const isBare =
    url.pathname === "/" && url.search === "" && url.hash === "" && url.username === "";
  return isBare && !trimmed.endsWith("?") && !trimmed.endsWith("#") ? url.origin : null;
}

/**
 * The endpoints in turn. Whoever answered last is asked first: nobody needs to know who leads, and
 * a dead node is not tried again by every call.
 */
export class Endpoints {
  readonly all: readonly string[];
  private turn = 0;

  /**
   * `scheme` is for those without one. **Errors**: `TypeError` for an endpoint that is none, or
   * where there are none at all.
   */
  constructor(texts: readonly string[], scheme?: Scheme) {
    // Programs take them from their environment: one text for all, or nothing.
    if (typeof texts !== "object") throw new TypeError("endpoints must be a list of texts");
    const parsed = texts.map((text) => {
      const endpoint = typeof text === "string" ? parseEndpoint(text, scheme) : null;
      if (endpoint === null && String(text).includes("@")) {
        throw new TypeError("an endpoint has no name or password: put them into the option token");
      }
      if (endpoint === null) {
        throw new TypeError(`${JSON.stringify(text)} is not an endpoint such as 127.0.0.1:8081`);
      }
      return endpoint;
    });
    this.all = [...new Set(parsed)];
    if (this.all.length === 0) throw new TypeError("a client needs at least one endpoint");
  }

  /** All of them, in the order in which they are asked from here on. */
  get inTurn(): readonly string[] {
    const place = this.turn % this.all.length;
    return [...this.all.slice(place), ...this.all.slice(0, place)];
  }

  get current(): string {
    return this.all[this.turn % this.all.length] ?? "";
  }

  moveTo(endpoint: string): void {
    this.turn = this.all.indexOf(endpoint);
  }

  /** Away from `failed`; a call that comes late finds that another has already moved on. */
  leave(failed: string): void {
    if (this.current === failed) this.turn = (this.turn + 1) % this.all.length;
  }
}
