/** The web server of `balsa playground`, which needs no node. */
import { PLAYGROUND_PATH } from "../../api/rest/dashboard/assets";
import { playgroundReply, redirect } from "../../api/rest/dashboard/page-replies";
import { urlPath } from "../../api/rest/http/origins";
import type { PlaygroundServer } from "../cli/commands/playground";
import { staticFiles } from "./static-files";

const LOOPBACK = "127.0.0.1";

/** Builds the playground and serves it on the loopback interface. Throws if the port is in use. */
export async function servePlayground(port: number): Promise<PlaygroundServer> {
  const playground = await staticFiles.playground();
  const respond = (request: Request): Response => {
    if (request.method !== "GET" && request.method !== "HEAD") {
      return new Response(null, { status: 405, headers: { Allow: "GET, HEAD" } });
    }
    const path = urlPath(request.url);
    const reply =
      path === "/" ? redirect(`.${PLAYGROUND_PATH}`) : playgroundReply(playground, path, request);
    if (reply === null) return new Response("Not found\n", { status: 404 });
    const { body, headers, status, type } = reply;
    return new Response(body, { status, headers: { ...headers, "Content-Type": type } });
  };
  const server = listen(port, respond);
  const url = `http://${LOOPBACK}:${port}${PLAYGROUND_PATH}`;
  return { url, openInBrowser: () => openInBrowser(url), stop: () => server.stop(true) };
}

function listen(port: number, fetch: (request: Request) => Response) {
  try {
    return Bun.serve({ hostname: LOOPBACK, port, fetch, development: false, reusePort: false });
  } catch (cause) {
    throw new Error(`cannot listen on ${LOOPBACK}:${port}: choose a free port with --port`, {
      cause,
    });
  }
}

/** Starts the desktop's default browser. Does nothing on a machine without a desktop. */
function openInBrowser(url: string): void {
  const isMac = process.platform === "darwin";
  const hasDesktop = isMac || Boolean(process.env.DISPLAY || process.env.WAYLAND_DISPLAY);
  const opener = hasDesktop ? Bun.which(isMac ? "open" : "xdg-open") : null;
  if (opener === null) return;
  // Detached, so that Ctrl-C stops the server but not the browser.
  Bun.spawn([opener, url], { stdio: ["ignore", "ignore", "ignore"], detached: true }).unref();
}
