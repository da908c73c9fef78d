/** The worker thread of `startup-probes.ts`. */

interface ServeOrder {
  readonly kind: "serve";
  readonly hostname: string;
  readonly port: number;
  readonly tls: { readonly cert: string; readonly key: string } | null;
  /** The bodies of the 503 responses. */
  readonly readProblem: string;
  readonly writeProblem: string;
}

/** A message to the worker, which acknowledges it with an empty message. */
export type StartupOrder = ServeOrder | { readonly kind: "close" };

declare const self: Worker;

/**
 * The worker runs the source text of this function, so that it needs no file beside a bundle or a
 * binary. The function must therefore use nothing else from this module.
 */
export function runStartupWorker(): void {
  // How long requests in flight may take before the port is closed.
  const DRAIN_MS = 200;

  let server: Bun.Server<undefined> | null = null;

  function respond({ method, url }: Request, order: ServeOrder): Response {
    const isRead = ["GET", "HEAD", "OPTIONS"].includes(method);
    const isLiveness = isRead && URL.parse(url, "http://localhost")?.pathname === "/livez";
    const problem = isRead ? order.readProblem : order.writeProblem;
    return new Response(isLiveness ? '{"alive":true}\n' : problem, {
      status: isLiveness ? 200 : 503,
      headers: {
        "content-type": isLiveness ? "application/json" : "application/problem+json",
        // A pooled connection would be reset when the node takes over the port.
        connection: "close",
      },
    });
  }

  function serve(order: ServeOrder): void {
    const { hostname, port, tls } = order;
    const fetch = (request: Request) => respond(request, order);
    if (server !== null) {
      server.reload({ fetch });
      return;
    }
    try {
      const options = { hostname, port, fetch, development: false, reusePort: false };
      server = Bun.serve({ ...options, ...(tls && { tls }) });
    } catch {
      // The node reports the cause when it opens the port itself.
    }
  }

  async function close(): Promise<void> {
    await Promise.race([server?.stop(), Bun.sleep(DRAIN_MS)]);
    await server?.stop(true);
  }

  self.onmessage = async ({ data: order }: MessageEvent<StartupOrder>) => {
    if (order.kind === "serve") serve(order);
    else await close();
    self.postMessage(null);
  };
}
