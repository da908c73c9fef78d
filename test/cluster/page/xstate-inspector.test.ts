/**
 * Tests `balsa inspect --xstate` against the receivers of `@statelyai/inspect`. A local page
 * replaces Stately's hosted one, which no test may contact.
 */
import { expect, test } from "bun:test";
import { createWebSocketReceiver, type StatelyInspectionEvent } from "@statelyai/inspect";
import { createMachine } from "xstate";
import { charts } from "../../../src/machines/chart/charts";
import { defineChart } from "../../../src/machines/chart/definition";
import { projectRoot } from "../../architecture/source";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { hasBrowser, openPage, withBrowser } from "../harness/browser";
import { type Cluster, withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { balsaCommand } from "../harness/node-process";
import { urlOf } from "./page-actions";

const RECEIVER_PAGE = `<script type="module">
import { createBrowserReceiver } from "/library.js";
createBrowserReceiver().subscribe(({ type, sessionId }) =>
  document.body.append(type + " " + sessionId + ";"));
</script><body>`;

async function bundleLibrary(): Promise<Response> {
  const entrypoints = [Bun.resolveSync("@statelyai/inspect", projectRoot)];
  return new Response((await Bun.build({ entrypoints, target: "browser" })).outputs[0]);
}

async function withInspector(
  cluster: Cluster,
  args: readonly string[],
  scenario: (urls: { url: string; websocket: string }) => Promise<void>,
): Promise<void> {
  const html = new Response(RECEIVER_PAGE, { headers: { "Content-Type": "text/html" } });
  using receiver = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    routes: { "/": html, "/library.js": bundleLibrary },
  });
  const command = Bun.spawn(
    [
      ...[...balsaCommand(), "inspect", ...args, "--xstate", "--json"],
      ...["--xstate-url", receiver.url.href, "--endpoints", cluster.nodes.map(urlOf).join()],
    ],
    { stderr: "ignore" },
  );
  try {
    const { value } = await command.stdout.getReader().read();
    await scenario(JSON.parse(new TextDecoder().decode(value)));
  } finally {
    command.kill("SIGINT");
  }
  expect(await command.exited).toBe(0);
}

test(
  "the library's receiver gets the charts, an election and a restart, but no keys or values",
  () =>
    withCluster({}, (cluster) =>
      withInspector(cluster, [], async ({ url, websocket }) => {
        expect(websocket).toStartWith("ws://127.0.0.1:");
        expect((await fetch(new URL("/", url))).status).toBe(404);
        const events: StatelyInspectionEvent[] = [];
        createWebSocketReceiver({ server: websocket }).subscribe((event) => events.push(event));
        const waitForSnapshot = (actor: string, pattern: RegExp, from = 0) =>
          eventually(
            `${actor} to match ${pattern}`,
            EVENT_MS_MAX,
            () =>
              events
                .slice(from)
                .find(
                  (event) =>
                    event.type === "@xstate.snapshot" &&
                    event.sessionId === actor &&
                    pattern.test(JSON.stringify(event)),
                ) ?? null,
          );
        for (const { id } of cluster.nodes) await waitForSnapshot(`node ${id} raft`, /xstate.init/);

        const first = await cluster.leader();
        await cluster.write(first, "secret-key", "secret-value");
        await first.kill();
        await cluster.writable();
        const { id } = await cluster.leader();
        await waitForSnapshot(`node ${id} raft`, /RequestVoteReply.*\{"leader":"serving"\}/);
        first.start();
        await waitForSnapshot(`node ${first.id} raft`, /\{"follower":"leased"\}/, events.length);
        expect(JSON.stringify(events)).not.toContain("secret-");

        const actors = events.filter((event) => event.type === "@xstate.actor");
        expect(actors.map(({ sessionId }) => sessionId)).toEqual([
          ...new Set(events.map(({ sessionId }) => sessionId)),
        ]);
        const machines = actors.map(({ definition }) =>
          createMachine(JSON.parse(definition ?? "")),
        );
        for (const name of ["raft", "replicator", "connection", "acceptance", "compaction"]) {
          const [received, original] = [machines.find((one) => one.id === name), charts[name]];
          if (!received || !original) throw new Error(`the chart ${name} is missing`);
          expect(defineChart(received).transitions).toEqual(defineChart(original).transitions);
        }
      }),
    ),
  TEST_MS_MAX,
);

test.skipIf(!hasBrowser)(
  "the page passes the chosen machine to the inspector's frame",
  () =>
    withCluster({ size: 1 }, (cluster) =>
      withInspector(cluster, ["raft"], async ({ url }) => {
        expect(await (await fetch(url)).text()).not.toContain("stately.ai");
        await withBrowser(async (browser) => {
          const { consoleErrors, page } = await openPage(browser, url);
          const body = page.frameLocator("iframe").getByText("@xstate.snapshot");
          expect(await body.textContent()).toBe(
            "@xstate.actor node 1 raft;@xstate.event node 1 raft;@xstate.snapshot node 1 raft;",
          );
          expect(consoleErrors).toEqual([]);
        });
      }),
    ),
  TEST_MS_MAX,
);
