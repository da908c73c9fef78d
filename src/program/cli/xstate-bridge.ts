/**
 * The server of `balsa inspect --xstate`. One URL serves a WebSocket with the events, and
 * a page that passes them on to the inspector in a frame. The server of `@statelyai/inspect` is not
 * used, because it listens on all interfaces, accepts any client, and forgets the charts after 200
 * events.
 */
import { once } from "node:events";
import { escapeControls } from "../../base/control-characters";
import type { Client } from "../../client/index";
import { type Context, printResult } from "./context";
import { type InspectorFeed, NodeActors } from "./xstate-events";

export const INSPECTOR_URL_DEFAULT = "https://stately.ai/inspect";
const RECONNECT_MS = 500;

/** Serves the transitions of `clients` on a free loopback port until Ctrl-C. */
export async function serveInspector(
  context: Context,
  clients: readonly Client[],
  { inspector, machine }: { readonly inspector: URL; readonly machine: string | undefined },
): Promise<undefined> {
  // The path is a secret, because other local users and any web page can reach a loopback port.
  const path = `/${crypto.randomUUID()}`;
  const failure = Promise.withResolvers<never>();
  const server = Bun.serve<AbortController>({
    hostname: "127.0.0.1",
    port: 0,
    development: false,
    fetch(request, server) {
      if (!request.url.endsWith(path)) return new Response("Not found\n", { status: 404 });
      if (server.upgrade(request, { data: new AbortController() })) return undefined;
      const headers = { "Content-Type": "text/html", "Referrer-Policy": "no-referrer" };
      return new Response(bridgePage(inspector), { headers });
    },
    websocket: {
      closeOnBackpressureLimit: true,
      open(socket) {
        const feed: InspectorFeed = {
          machine,
          signal: AbortSignal.any([context.signal, socket.data.signal]),
          send: (event) => socket.send(JSON.stringify(event)),
        };
        for (const client of clients) feedFrom(client, feed, context).catch(failure.reject);
      },
      message() {},
      close: (socket) => socket.data.abort(),
    },
  });
  try {
    const url = `${server.url.origin}${path}`;
    const note = `It passes the transitions to ${inspector.href}, without keys or values.`;
    const result = { url, websocket: url.replace("http", "ws") };
    await printResult(context, result, () => `inspector ${url}\n${note}\nPress Ctrl-C to stop.\n`);
    if (!context.signal.aborted)
      await Promise.race([once(context.signal, "abort"), failure.promise]);
  } finally {
    await server.stop(true);
  }
}

/** Follows a node across restarts, and reports each outage once. */
async function feedFrom(client: Client, feed: InspectorFeed, { pause, terminal }: Context) {
  let isLost = false;
  const send: InspectorFeed["send"] = (event) => {
    isLost = false;
    feed.send(event);
  };
  const actors = new NodeActors(client, { ...feed, send });
  while (!feed.signal.aborted) {
    const reason = escapeControls(await actors.follow());
    if (feed.signal.aborted) return;
    if (!isLost) terminal.printError(`balsa: ${client.endpoints[0]} is disconnected: ${reason}`);
    isLost = true;
    await pause(RECONNECT_MS);
  }
}

/** Connects whenever the inspector announces itself, so that it receives the charts first. */
const bridgePage = (inspector: URL): string => `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>Balsa in XState's inspector</title>
<link rel="icon" href="data:,">
<style>iframe { position: fixed; inset: 0; width: 100%; height: 100%; border: 0 }</style>
<script>
let socket;
addEventListener("message", ({ data, origin, source }) => {
  const expected = new URL(document.querySelector("iframe").src).origin;
  if (source !== frames[0] || origin !== expected || data?.type !== "@statelyai.connected") return;
  socket?.close();
  socket = new WebSocket("ws://" + location.host + location.pathname);
  socket.onmessage = (event) => source.postMessage(JSON.parse(event.data), origin);
});
</script>
<iframe title="Inspector" src="${Bun.escapeHTML(inspector.href)}"></iframe>
</html>
`;
