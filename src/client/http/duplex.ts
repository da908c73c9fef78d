/** The interface for a `POST` whose request and response both stay open. */

/** A duplex request is reported as idle after this time without traffic. */
export const DUPLEX_IDLE_MS = 4_000;

export interface DuplexListener {
  onResponse(status: number, contentType: string | null): void;
  readonly onText: (text: string) => void;
  onIdle(): void;
  /** Called when the response has ended or the connection is lost. It can be called again. */
  onClosed(cause: unknown): void;
}

export interface Duplex {
  write(text: string): void;
  /** Ends the request. The response continues. */
  end(): void;
  destroy(): void;
  /** Sets whether the connection keeps the process alive. At first it does not. */
  keepProcessAlive?(isNeeded: boolean): void;
}

export interface DuplexTransport {
  /** False if plain requests would pass through something that this bypasses, such as a mock. */
  readonly reaches: (endpoint: string) => boolean;
  open(url: string, headers: Readonly<Record<string, string>>, listener: DuplexListener): Duplex;
}
