/** A page of another origin must not learn which keys exist. */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { TEST_MS_MAX } from "../../support/timeouts";
import { hasBrowser, withBrowser } from "../harness/browser";
import { withCluster } from "../harness/cluster";
import { freePort } from "../harness/ports";

const ELEMENTS = [
  ["object", "data"],
  ["iframe", "src"],
  ["script", "src"],
  ["img", "src"],
  ["link", "href", { rel: "stylesheet" }],
  ["link", "href", { rel: "prefetch" }],
];

/** Runs in the page. Returns the event that each kind of element gets for `url`. */
const embed = ([elements, url]) =>
  Promise.all(
    elements.map(
      ([tag, attribute, more]) =>
        new Promise((resolve) => {
          const report = ({ type }) => resolve(`${tag} ${type}`);
          const properties = { ...more, [attribute]: url, onload: report, onerror: report };
          document.body.append(Object.assign(document.createElement(tag), properties));
        }),
    ),
  );

test.skipIf(!hasBrowser)(
  "an embedded key looks the same whether or not it exists",
  async () => {
    const etcdPort = freePort();
    const flags = ["--allowed-hosts", "node.test", "--etcd", `127.0.0.1:${etcdPort}`];
    await withCluster({ size: 1, flags }, (cluster) =>
      withBrowser(async (browser) => {
        const { apiPort } = cluster.node(1);
        await createClient({ endpoints: [`${apiPort}`] }).set("ann", new Uint8Array([49]));
        const headers = { "content-type": "text/html", "referrer-policy": "no-referrer" };
        const respond = () => new Response("<!doctype html><body>", { headers });
        using site = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: respond });
        const page = await browser.newPage();
        await page.goto(`http://localhost:${site.port}/`);
        // Browsers send Sec-Fetch-Site to the first host, but not to the second.
        for (const host of ["127.0.0.1", "node.test"]) {
          for (const route of ["get", "v1/kv"]) {
            const eventsOf = (key) =>
              page.evaluate(embed, [ELEMENTS, `http://${host}:${apiPort}/${route}/${key}`]);
            expect(await eventsOf("ann")).toEqual(await eventsOf("bob"));
          }
          // The etcd port reads keys only for a POST, which always has an Origin.
          const url = `http://${host}:${etcdPort}/v3/kv/range`;
          const request = { method: "POST", mode: "no-cors", body: `{"key":"${btoa("ann")}"}` };
          const [response] = await Promise.all([
            page.waitForResponse(url),
            page.evaluate(([url, request]) => void fetch(url, request), [url, request]),
          ]);
          expect(response.status()).toBe(403);
        }
      }),
    );
  },
  TEST_MS_MAX,
);
