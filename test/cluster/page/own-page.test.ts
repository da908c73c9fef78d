/** Tests the client in a browser, on a page that is not served by a node. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { projectRoot } from "../../architecture/source";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { hasBrowser, withBrowser } from "../harness/browser";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";

/** Sets and reads a key on the endpoint in the URL, and puts the result in the page title. */
const PROGRAM = `
import { createClient } from "./client.js";
const client = createClient({ endpoints: [location.search.slice(1)] });
const startedAtMs = performance.now();
try {
  await client.set("name", "balsa");
  document.title = (await client.get("name")).value;
} catch ({ code, message }) {
  document.title = [code, performance.now() - startedAtMs < 5000, message].join(" ");
}`;

async function servePage() {
  const entrypoints = [join(projectRoot, "src/client/index.ts")];
  const built = await Bun.build({ entrypoints, target: "browser" });
  const client = await built.outputs[0]?.text();
  const response = (type: string, body = "") =>
    new Response(body, { headers: { "content-type": type } });
  return Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    routes: {
      "/": () => response("text/html", '<script type="module" src="program.js"></script>'),
      "/program.js": () => response("text/javascript", PROGRAM),
      "/client.js": () => response("text/javascript", client),
    },
  });
}

test.skipIf(!hasBrowser)(
  "a web page gets an immediate error unless its origin is allowed",
  () =>
    withCluster({ size: 1 }, (cluster) =>
      withBrowser(async (browser) => {
        const server = await servePage();
        try {
          const { origin } = server.url;
          const node = cluster.node(1);
          const page = await browser.newPage();
          const titled = async (title: string) => {
            await page.goto(`${origin}/?127.0.0.1:${node.apiPort}`);
            await eventually(title, EVENT_MS_MAX, async () => (await page.title()) || null);
            expect(await page.title()).toBe(title);
          };
          await titled(
            `forbidden_origin true http://127.0.0.1:${node.apiPort} is reachable, but rejects ` +
              `requests from web pages at ${origin}: start its node with --allow-origin ${origin}`,
          );
          await node.stop();
          cluster.restarted(node, { flags: ["--allow-origin", origin] });
          await cluster.writable();
          await titled("balsa");
        } finally {
          await server.stop(true);
        }
      }),
    ),
  TEST_MS_MAX,
);
