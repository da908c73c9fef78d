/** Checks that the simulator, the service and the routes run in a browser. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { EXPECTED, runScenario } from "../../simulation/portable-scenario";
import { hasBrowser, withBrowser } from "../harness/browser";

test.skipIf(!hasBrowser)(
  "a simulated cluster serves clients in a browser, with the same trace as on Bun",
  async () => {
    const entry = join(import.meta.dir, "../../simulation/portable-scenario.ts");
    const bundle = Bun.spawnSync([process.execPath, "build", "--target=browser", entry]);
    expect(bundle.stderr.toString()).toBe("");
    await using server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      routes: {
        "/": new Response("<!doctype html>", { headers: { "content-type": "text/html" } }),
        "/run.js": new Response(bundle.stdout, { headers: { "content-type": "text/javascript" } }),
      },
    });
    await withBrowser(async (browser) => {
      const page = await browser.newPage();
      await page.goto(server.url.href);
      const inBrowser = await page.evaluate('import("/run.js").then((run) => run.runScenario())');
      expect(inBrowser.observed).toEqual(EXPECTED);
      expect(inBrowser).toEqual(await runScenario());
    });
  },
  120_000,
);
