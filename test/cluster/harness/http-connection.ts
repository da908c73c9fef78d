/**
 * A keep-alive HTTP connection that never retries by itself. `fetch` may silently repeat a request
 * whose reused connection was closed, which would turn one write into two.
 */

/** A complete response. */
export interface HttpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** The request was not sent, so it definitely had no effect. */
export class NotSentError extends Error {
  override readonly name = "NotSentError";
}
/** The request was sent but got no response, so it may have taken effect. */
export class NoResponseError extends Error {
  override readonly name = "NoResponseError";
}

interface Waiting {
  resolve(response: HttpResponse): void;
  reject(error: Error): void;
}

const HEAD_END = "\r\n\r\n";

/** Parses the first response in `bytes`. Returns null while it is incomplete. */
function parseResponse(bytes: Buffer): HttpResponse | null {
  const headEnd = bytes.indexOf(HEAD_END);
  if (headEnd < 0) return null;
  const [statusLine = "", ...lines] = bytes.toString("latin1", 0, headEnd).split("\r\n");
  const headers = Object.fromEntries(
    lines.map((line) => {
      const colon = line.indexOf(":");
      return [line.slice(0, colon).toLowerCase(), line.slice(colon + 1).trim()];
    }),
  );
  const bodyStart = headEnd + HEAD_END.length;
  const body =
    headers["transfer-encoding"] === "chunked"
      ? joinChunks(bytes.subarray(bodyStart))
      : bodyOf(bytes.subarray(bodyStart), Number(headers["content-length"] ?? 0));
  if (body === null) return null;
  return { status: Number(statusLine.split(" ")[1]), headers, body: body.toString("utf8") };
}

const bodyOf = (bytes: Buffer, length: number): Buffer | null =>
  bytes.length < length ? null : bytes.subarray(0, length);

/** Decodes a chunked body. Returns null until the last chunk has arrived. */
function joinChunks(bytes: Buffer): Buffer | null {
  const chunks: Buffer[] = [];
  for (let at = 0; ;) {
    const lineEnd = bytes.indexOf("\r\n", at);
    if (lineEnd < 0) return null;
    const length = Number.parseInt(bytes.toString("latin1", at, lineEnd), 16);
    const start = lineEnd + 2;
    at = start + length + 2;
    if (bytes.length < at) return null;
    if (length === 0) return Buffer.concat(chunks);
    chunks.push(bytes.subarray(start, start + length));
  }
}

export class HttpConnection {
  private socket: Bun.Socket | null = null;
  private received = Buffer.alloc(0);
  private waiting: Waiting | null = null;
  private unsent = Buffer.alloc(0);

  constructor(readonly port: number) {}

  /** Sends raw bytes and waits for one response. Only one request may be in flight. */
  async exchange(request: Uint8Array, timeoutMs: number): Promise<HttpResponse> {
    const socket = this.socket ?? (await this.connect());
    this.received = Buffer.alloc(0);
    return new Promise<HttpResponse>((resolve, reject) => {
      const timer = setTimeout(() => this.fail(`no answer in ${timeoutMs} ms`), timeoutMs);
      this.waiting = {
        resolve: (response) => {
          clearTimeout(timer);
          resolve(response);
        },
        reject: (error) => {
          clearTimeout(timer);
          reject(error);
        },
      };
      this.unsent = Buffer.from(request);
      this.flush(socket);
    });
  }

  /** Sends a request with the headers that HTTP/1.1 requires. */
  request(
    method: string,
    path: string,
    options: {
      readonly body?: string | Uint8Array;
      readonly headers?: Readonly<Record<string, string>>;
      readonly timeoutMs: number;
    },
  ): Promise<HttpResponse> {
    const body = Buffer.from(options.body ?? "");
    const headers = Object.entries({
      host: `127.0.0.1:${this.port}`,
      ...(body.length > 0 ? { "content-type": "application/json" } : {}),
      "content-length": String(body.length),
      ...options.headers,
    });
    const head = headers.map(([name, value]) => `${name}: ${value}\r\n`).join("");
    const bytes = Buffer.concat([Buffer.from(`${method} ${path} HTTP/1.1\r\n${head}\r\n`), body]);
    return this.exchange(bytes, options.timeoutMs);
  }

  close(): void {
    this.fail("closed by the client");
  }

  private async connect(): Promise<Bun.Socket> {
    try {
      this.socket = await Bun.connect({
        hostname: "127.0.0.1",
        port: this.port,
        socket: {
          data: (socket, chunk) => this.onData(socket, chunk),
          drain: (socket) => this.flush(socket),
          close: (socket) => this.onLost(socket, "the connection was closed"),
          error: (socket, error) => this.onLost(socket, error.message),
        },
      });
      return this.socket;
    } catch (error) {
      throw new NotSentError(`cannot connect to port ${this.port}: ${error}`);
    }
  }

  private flush(socket: Bun.Socket): void {
    const taken = socket.write(this.unsent);
    if (taken > 0) this.unsent = this.unsent.subarray(taken);
  }

  private onData(socket: Bun.Socket, chunk: Uint8Array): void {
    if (socket !== this.socket) return;
    this.received = Buffer.concat([this.received, chunk]);
    const response = parseResponse(this.received);
    if (!response) return;
    const { waiting } = this;
    this.waiting = null;
    if (response.headers.connection === "close") this.fail("the server closes after its answer");
    waiting?.resolve(response);
  }

  /** Ignores events from a socket that has been replaced. */
  private onLost(socket: Bun.Socket, reason: string): void {
    if (socket === this.socket) this.fail(reason);
  }

  private fail(reason: string): void {
    const { waiting, socket } = this;
    this.waiting = null;
    this.socket = null;
    socket?.terminate();
    waiting?.reject(new NoResponseError(reason));
  }
}
