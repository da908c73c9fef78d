/** A TCP server that responds with scripted bytes or not at all. */
import { createServer, type Socket } from "node:net";

/** Builds a raw HTTP response with a JSON body. */
export function answerText(status: number, body: unknown, type = "application/json"): string {
  const text = JSON.stringify(body);
  const head = [`HTTP/1.1 ${status} Said`, `content-type: ${type}`, "x-balsa-node: 1"];
  return [...head, `content-length: ${text.length}`, "", text].join("\r\n");
}

export interface RawServer {
  /** `host:port`. */
  readonly endpoint: string;
  /** The requests received, such as `PUT /v1/kv/a`. */
  readonly requests: string[];
  /** Stops listening but keeps open connections. */
  deafen(): void;
  [Symbol.asyncDispose](): Promise<void>;
}

/** Calls `answer` with the request line of each request. */
export async function rawServer(
  answer: (socket: Socket, request: string, server: RawServer) => void,
): Promise<RawServer> {
  const sockets = new Set<Socket>();
  const listener = createServer((socket) => {
    sockets.add(socket);
    // The client may hang up at any time.
    socket.on("error", () => {});
    socket.on("data", (data) => {
      const [, request] = /^([A-Z]+ [^ ?]+)[^ ]* HTTP\/1.1\r\n/.exec(data.toString()) ?? [];
      if (request === undefined) return;
      server.requests.push(request);
      answer(socket, request, server);
    });
  });
  await new Promise<void>((resolve) => listener.listen(0, "127.0.0.1", resolve));
  const address = listener.address();
  const port = typeof address === "object" ? address?.port : null;
  const server: RawServer = {
    endpoint: `127.0.0.1:${port}`,
    requests: [],
    deafen: () => void listener.close(),
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      if (listener.listening) await new Promise((resolve) => listener.close(resolve));
    },
  };
  return server;
}
