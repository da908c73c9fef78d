/**
 * Tests the dashboard in a browser against three real nodes: when the cluster is idle, when the
 * leader dies, and when the node that served the page dies.
 */
import { expect, test } from "bun:test";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { requires } from "../../support/requirements";
import { EVENT_MS_MAX, realMs, TEST_MS_MAX } from "../../support/timeouts";
import {
  accessibilityViolations,
  hasBrowser,
  type OpenPage,
  openPage,
  withBrowser,
} from "../harness/browser";
import { type Cluster, withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { membershipRequest } from "../harness/members";
import type { NodeProcess } from "../harness/node-process";
import { isTimed } from "../harness/timing";
import {
  expectEveryPanelFilled,
  rolesOf,
  setsKey,
  show,
  urlOf,
  waitForElement,
  waitForElements,
  writeSome,
} from "./page-actions";

/** The page must show the new leader this soon after the kill, given an idle core. */
const failoverMsMax = () => (isTimed ? realMs(3_000) : EVENT_MS_MAX);
/** The page must show the dead node this soon after the kill, given an idle core. */
const deathMsMax = () => (isTimed ? realMs(2_000) : EVENT_MS_MAX);
/** If set, screenshots for the documentation are saved to this directory. */
const shotsDirectory = process.env.BALSA_SCREENSHOTS;

const card = (page: Page, node: NodeProcess) => page.locator(`.node[data-node="${node.id}"]`);

/**
 * Returns the current leader and term once the page shows them. Starting the browser can starve the
 * nodes and cause an election. If the node that serves the page has become the leader, it transfers
 * leadership, because the test observes the leader from another node.
 */
function leaderOtherThan(home: NodeProcess, cluster: Cluster, { page }: OpenPage) {
  return eventually("another node than the page's to lead", EVENT_MS_MAX, async () => {
    const leader = await cluster.leader();
    // Read the role and the term in one request, so that they match.
    const { role, term } = await cluster.self(leader);
    if (role !== "Leader") return null;
    if (leader === home) await membershipRequest(cluster, home, "POST", "transfer-leadership");
    const lit = page.locator(`.node[data-node="${leader.id}"][data-lit="true"]`);
    return leader !== home && (await lit.count()) === 1 ? { leader, term } : null;
  });
}

/** Filters out the browser's connection errors for killed nodes. */
const withoutConnectionErrors = (consoleErrors: readonly string[], dead: readonly NodeProcess[]) =>
  consoleErrors.filter(
    (line) => !(/net::ERR_/.test(line) && dead.some((node) => line.includes(`:${node.apiPort}/`))),
  );

test.skipIf(!hasBrowser)(
  "the dashboard shows the cluster and an election, and fails over when its node dies",
  () =>
    withCluster({}, (cluster) =>
      withBrowser(async (browser) => {
        await writeSome(cluster, 60);
        const { one: home, other } = await rolesOf(cluster);
        const tab = await openPage(browser, urlOf(home));
        const { consoleErrors, hosts, page } = tab;
        await expectEveryPanelFilled(tab);
        const typed = { key: "from/the page", value: "written by hand" };
        await setsKey(page, typed, cluster, other);
        await waitForElement(page, '.outcome[data-ok="true"]');
        await show(page, "Cluster");
        expect(consoleErrors).toEqual([]);

        const { leader, term: termBefore } = await leaderOtherThan(home, cluster, tab);
        await leader.kill();
        const killedMs = performance.now();
        await waitForElement(
          page,
          `.node[data-node="${leader.id}"][data-presence="lost"]`,
          deathMsMax(),
        );
        const lit = `.node[data-lit="true"]:not([data-node="${leader.id}"])`;
        await waitForElement(page, lit, failoverMsMax() - (performance.now() - killedMs));
        await waitForElement(
          page,
          '.transition-list li[data-machine="raft"] >> text=candidate → leader',
        );
        expect(await page.locator(`${lit} .node-facts b`).first().textContent()).not.toBe(
          `${termBefore}`,
        );
        expect(withoutConnectionErrors(consoleErrors, [leader])).toEqual([]);

        leader.start();
        await waitForElement(page, `.node[data-node="${leader.id}"][data-presence="live"]`);
        await home.kill();
        await waitForElement(page, '.notice[data-notice="elsewhere"]', deathMsMax());
        expect(await page.locator(".notice").first().textContent()).toContain(`Node ${home.id}`);
        await cluster.writable();
        await eventually("a report of another node", EVENT_MS_MAX, async () => {
          const source = (await page.locator(".reported-by").textContent()) ?? "";
          return source.includes(`node ${home.id}.`) ? null : true;
        });
        const late = { key: "after/the death", value: "still here" };
        await setsKey(page, late, cluster, other);
        expect(withoutConnectionErrors(consoleErrors, [leader, home])).toEqual([]);

        home.start();
        await eventually("the page to return to its node", EVENT_MS_MAX, async () =>
          (await page.locator('.notice[data-notice="elsewhere"]').count()) === 0 ? true : null,
        );
        const own = cluster.nodes.map((node) => `127.0.0.1:${node.apiPort}`);
        expect([...hosts].filter((host) => !own.includes(host))).toEqual([]);
      }),
    ),
  TEST_MS_MAX,
);

test.skipIf(!hasBrowser)(
  "a paused node shows as lost within two seconds and then recovers",
  () =>
    withCluster({}, (cluster) =>
      withBrowser(async (browser) => {
        const { one: home, other } = await rolesOf(cluster);
        const { consoleErrors, page } = await openPage(browser, urlOf(home));
        const lost = `.node[data-node="${other.id}"][data-presence="lost"]`;
        await waitForElement(page, `.node[data-node="${other.id}"][data-presence="live"]`);
        other.signal("SIGSTOP");
        await waitForElement(page, lost, deathMsMax());
        other.signal("SIGCONT");
        await waitForElement(page, `.node[data-node="${other.id}"][data-presence="live"]`);
        expect(consoleErrors).toEqual([]);
      }),
    ),
  TEST_MS_MAX,
);

test.skipIf(!hasBrowser)(
  "data whose requests hang is marked as out of date until they succeed again",
  () =>
    withCluster({}, (cluster) =>
      withBrowser(async (browser) => {
        const { one: home } = await rolesOf(cluster);
        const { page } = await openPage(browser, `${urlOf(home)}#usage`);
        await waitForElement(page, ".panel-memory .panel-note");
        await waitForElement(page, '[class*="panel-budgets"] table');
        await page.route(/\/(v1\/why|budgets)/, () => {});
        await waitForElement(page, ".outdated >> text=data in this view, the cluster's status");
        await show(page, "Cluster");
        await waitForElement(page, '.why[data-condition="unknown"] >> text=Out of date');
        await page.unrouteAll();
        await waitForElements(page, '.outdated, .why[data-condition="unknown"]', 0);
      }),
    ),
  TEST_MS_MAX,
);

test.skipIf(!hasBrowser)(
  "the page and its timeline say that they are loading",
  () =>
    withCluster({}, (cluster) =>
      withBrowser(async (browser) => {
        const { one: home } = await rolesOf(cluster);
        const { page } = await openPage(browser, "about:blank");
        await page.route(/\/v1\/inspect\/transitions/, () => {});
        const script = Promise.withResolvers();
        await page.route(/\.js$/, (route) => script.promise.then(() => route.continue()));
        await page.goto(urlOf(home), { waitUntil: "commit" });
        await waitForElement(page, "text=Loading the dashboard");
        script.resolve();
        await waitForElements(page, '.node[data-presence="live"]', 3);
        expect(await page.locator(".loading").count()).toBe(0);
        const text = await page.textContent(".panel-timeline");
        expect(text).toContain("Loading the transitions");
        expect(text).not.toMatch(/no transitions|0 transitions(?! in view)/);
        await page.unrouteAll();
        await waitForElement(page, ".transition-list");
      }),
    ),
  TEST_MS_MAX,
);

test.skipIf(!hasBrowser)(
  "the timeline of a tab that was hidden is out of date until it has caught up",
  () =>
    withCluster({}, (cluster) =>
      withBrowser(async (browser) => {
        const { one: home } = await rolesOf(cluster);
        const tab = await openPage(browser, urlOf(home));
        const { page } = tab;
        await writeSome(cluster, 10);
        await expectEveryPanelFilled(tab);
        const setHidden = (value: boolean) =>
          page.evaluate(`
            Object.defineProperty(document, "hidden", { value: ${value}, configurable: true });
            document.dispatchEvent(new Event("visibilitychange"));`);
        await setHidden(true);
        await page.waitForTimeout(5_500);
        await page.route(/\/v1\/inspect/, () => {});
        await setHidden(false);
        await waitForElement(page, ".outdated >> text=the timeline");
        await page.unrouteAll();
        await waitForElements(page, ".outdated", 0);
      }),
    ),
  TEST_MS_MAX,
);

test.skipIf(!hasBrowser)(
  "the dashboard works on localhost, finds the other nodes and fits a phone",
  () =>
    withCluster({}, (cluster) =>
      withBrowser(async (browser) => {
        await writeSome(cluster, 10);
        const { one: home } = await rolesOf(cluster);
        const url = `http://localhost:${home.apiPort}/`;
        const tab = await openPage(browser, url, { width: 390, height: 844 });
        await expectEveryPanelFilled(tab);
        expect(new URL(tab.page.url()).host).toBe(new URL(urlOf(home)).host);
        const figure = await tab.page.locator(".cluster-figure").boundingBox();
        expect(figure?.height).toBeGreaterThanOrEqual(340);
        for (const view of ["Keys", "Statecharts", "Cluster"] as const) {
          await show(tab.page, view);
          await waitForElement(tab.page, ".panel");
          expect(await tab.page.evaluate("document.documentElement.scrollWidth")).toBe(390);
          expect(await accessibilityViolations(tab.page)).toEqual([]);
        }
        expect(tab.consoleErrors).toEqual([]);
        const dark = await openPage(browser, urlOf(home), { colorScheme: "dark" });
        await expectEveryPanelFilled(dark);
        expect(await accessibilityViolations(dark.page)).toEqual([]);
      }),
    ),
  TEST_MS_MAX,
);

test.skipIf(!hasBrowser)(
  "leadership transfer and snapshot each ask for confirmation",
  () =>
    withCluster({}, (cluster) =>
      withBrowser(async (browser) => {
        await writeSome(cluster, 5);
        const { one: home } = await rolesOf(cluster);
        const tab = await openPage(browser, urlOf(home));
        const { consoleErrors, page } = tab;
        await waitForElement(page, '.node[data-lit="true"]');

        await card(page, home).click();
        await page.getByRole("button", { name: "Take snapshot" }).click();
        await page.getByRole("dialog").getByRole("button", { name: "Take snapshot" }).click();
        await waitForElement(page, `.outcome >> text=Node ${home.id} has a snapshot`);

        const { leader } = await leaderOtherThan(home, cluster, tab);
        await page.getByRole("button", { name: "Transfer leadership" }).click();
        await page.getByRole("dialog").getByRole("button", { name: "Cancel" }).click();
        expect((await cluster.leader()).id).toBe(leader.id);
        await page.getByRole("button", { name: "Transfer leadership" }).click();
        await page.getByRole("dialog").getByLabel("To").selectOption(`${home.id}`);
        await page.getByRole("dialog").getByRole("button", { name: "Transfer" }).click();
        await waitForElement(page, `.node[data-node="${home.id}"][data-lit="true"]`);
        expect((await cluster.leader()).id).toBe(home.id);
        expect(consoleErrors).toEqual([]);
      }),
    ),
  TEST_MS_MAX,
);

const wantsShots = requires(shotsDirectory !== undefined, "screenshots need BALSA_SCREENSHOTS=DIR");

test.skipIf(!hasBrowser || !wantsShots)(
  "captures the documentation's screenshots",
  () =>
    withCluster({}, (cluster) =>
      withBrowser(async (browser) => {
        const { leader, one: home } = await rolesOf(cluster);
        await writeSome(cluster, 200);
        const settings = {
          "config/prod/checkout": { currency: "EUR", retries: 3 },
          "config/prod/mail": "shop@example.org",
          "config/prod/search": { shards: 12, replicas: 2 },
          "config/staging/search": { shards: 2, replicas: 1 },
          "flags/new-checkout": { enabled: true, percent: 25 },
          motd: "Release on Thursday at 14:00",
        };
        for (const [key, value] of Object.entries(settings)) {
          await cluster.withClient(home, (client) => client.set(key, value));
        }
        await leader.kill();
        await cluster.writable();
        leader.start();
        const shots = [
          { name: "light", view: "Cluster", colorScheme: "light", height: 700 },
          { name: "dark", view: "Statecharts", colorScheme: "dark", height: 1_060 },
          { name: "keys", view: "Keys", colorScheme: "light", height: 620 },
          {
            name: "phone",
            view: "Cluster",
            colorScheme: "dark",
            width: 390,
            height: 844,
            scale: 2,
          },
        ] as const;
        for (const { name, view, ...options } of shots) {
          const tab = await openPage(browser, urlOf(home), options);
          await writeSome(cluster, 400);
          await expectEveryPanelFilled(tab);
          await show(tab.page, view);
          if (view === "Keys") {
            for (const row of ["config/", "config/prod/", "config/prod/search"]) {
              await tab.page.getByTitle(row, { exact: true }).click();
            }
          } else await tab.page.locator(".choice span", { hasText: "30 s" }).click();
          await tab.page.evaluate("scrollTo(0, 0)");
          // Wait until every node has reported that the load is over.
          await tab.page.waitForTimeout(1_000);
          const path = join(shotsDirectory ?? "", `dashboard-${name}.png`);
          await tab.page.screenshot({ path });
          await tab.page.close();
        }
      }),
    ),
  TEST_MS_MAX,
);
