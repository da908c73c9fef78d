/** Tests the three ways to get the playground: from a node, from the CLI and as static files. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { projectRoot } from "../../architecture/source";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { enableAccounts } from "../harness/accounts";
import { hasBrowser, type OpenPage, openPage, withBrowser } from "../harness/browser";
import { eventually } from "../harness/deadline";
import { NamedNodes } from "../harness/named-nodes";
import { balsaCommand, type NodeProcess } from "../harness/node-process";
import { expectPlaygroundAt, withPlaygroundCommand } from "../harness/playground-files";
import { preloading } from "../harness/wrappers";
import { waitForElement } from "./page-actions";

/** A highlighted state shows that the simulation and the layout worker both run. */
async function expectRunning({ consoleErrors, hosts, page }: OpenPage): Promise<void> {
  // The chart is drawn when it becomes visible.
  await waitForElement(page, ".panel-chart");
  await page.evaluate('document.querySelector(".panel-chart").scrollIntoView()');
  await waitForElement(page, '.state[data-lit="true"]');
  // A dashboard that was open before has logged its rejected requests.
  expect(consoleErrors.filter((line) => !line.includes(" 401 "))).toEqual([]);
  expect([...hosts]).toEqual([new URL(page.url()).host]);
}

/** Requests a report from `harness/module-report.ts`. */
async function modulesOf(node: NodeProcess): Promise<{ bundled: string[]; loaded: string[] }> {
  const reports = () => node.log().match(/(?<=^module report ).*(?=\n)/gm) ?? [];
  const { length } = reports();
  node.signal("SIGUSR2");
  return JSON.parse(await eventually("a report", EVENT_MS_MAX, () => reports()[length] ?? null));
}

test(
  "a node builds the playground once, for the first request, and never loads its code",
  () =>
    NamedNodes.run(async (nodes) => {
      const preload = join(import.meta.dir, "../harness/module-report.ts");
      nodes.variables = preloading(preload);
      nodes.start("a");
      await nodes.settled("a");
      const isOfPages = (path: string) =>
        /\/src\/(ui\/(playground|dashboard)|simulation)\//.test(path);
      const idle = await modulesOf(nodes.node("a"));
      expect(idle.loaded).toContain(join(projectRoot, "src/machines/raft/raft.machine.ts"));
      expect(idle.loaded.filter(isOfPages)).toEqual([]);
      expect(idle.bundled).toEqual([]);

      const url = `${nodes.urlOf("a")}/playground`;
      await Promise.all([expectPlaygroundAt(url), expectPlaygroundAt(url)]);
      await expectPlaygroundAt(url);
      const { bundled, loaded } = await modulesOf(nodes.node("a"));
      expect(loaded.filter(isOfPages)).toEqual([]);
      expect(bundled.length).toBeGreaterThan(0);
      expect(bundled).toEqual([...new Set(bundled)]);
    }),
  TEST_MS_MAX,
);

test.skipIf(!hasBrowser)(
  "the dashboard links to the playground, which needs no account",
  () =>
    NamedNodes.run((nodes) =>
      withBrowser(async (browser) => {
        nodes.start("a");
        await nodes.settled("a");
        await enableAccounts(nodes.node("a"));
        const tab = await openPage(browser, nodes.urlOf("a"));
        await waitForElement(tab.page, ".sign-in");
        await tab.page.getByRole("link", { name: "Playground" }).click();
        await tab.page.waitForURL("**/playground*", { timeout: EVENT_MS_MAX });
        await expectRunning(tab);
      }),
    ),
  TEST_MS_MAX,
);

test.skipIf(!hasBrowser)(
  "balsa playground serves the page on loopback, and rejects a port that is in use",
  () => {
    const balsa = balsaCommand();
    return withPlaygroundCommand(balsa, projectRoot, async (url) => {
      const { hostname, origin, port } = new URL(url);
      expect(hostname).toBe("127.0.0.1");
      await withBrowser(async (browser) => expectRunning(await openPage(browser, origin)));
      expect((await fetch(`${origin}/v1/why`)).status).toBe(404);
      expect((await fetch(url, { method: "POST" })).status).toBe(405);

      const second = Bun.spawnSync([...balsa, "playground", "--no-open", "--port", port], {
        ...{ cwd: projectRoot, timeout: EVENT_MS_MAX },
      });
      expect(second.stderr.toString()).toBe(
        `balsa: cannot listen on 127.0.0.1:${port}: choose a free port with --port\n`,
      );
      expect(second.exitCode).toBe(1);
    });
  },
  TEST_MS_MAX,
);

test.skipIf(!hasBrowser)(
  "the static files work under a path of a plain web server, and carry their own policy",
  async () => {
    const root = mkdtempSync(join(tmpdir(), "balsa-site-"));
    await using server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch: async ({ url }) => {
        const file = Bun.file(join(root, new URL(url).pathname.replace(/\/$/, "/index.html")));
        return (await file.exists()) ? new Response(file) : new Response(null, { status: 404 });
      },
    });
    try {
      const command = [process.execPath, "scripts/build-playground.ts", join(root, "course/raft")];
      const built = Bun.spawnSync(command, { cwd: projectRoot });
      expect(built.stderr.toString()).toBe("");
      await withBrowser(async (browser) => {
        const tab = await openPage(browser, `${server.url}course/raft/`);
        await expectRunning(tab);
        const request = 'fetch("index.html").then(() => "sent", () => "blocked")';
        expect(await tab.page.evaluate<string>(request)).toBe("blocked");
      });
    } finally {
      rmSync(root, { recursive: true });
    }
  },
  TEST_MS_MAX,
);
