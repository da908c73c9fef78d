/** The dashboard's searches, and the place that it keeps, in a real browser. */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { accessibilityViolations, hasBrowser, openPage, withBrowser } from "../harness/browser";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { rolesOf, show, urlOf, waitForElement, waitForElements } from "./page-actions";

const see = (page, selector, hasText) =>
  page.locator(selector, { hasText }).first().waitFor({ timeout: EVENT_MS_MAX });
const button = (page, name) => page.getByRole("button", { name, exact: true });
const field = (page, name) => page.getByRole("searchbox", { name, exact: true });

function pageTest(title, size, scenario) {
  const run = () =>
    withCluster({ size }, (cluster) =>
      withBrowser(async (browser) => {
        const leader = await cluster.leader();
        const client = createClient({ endpoints: cluster.nodes.map(urlOf) });
        const home = cluster.others(leader)[0] ?? leader;
        const { page } = await openPage(browser, urlOf(home));
        const errors = [];
        page.on("pageerror", (error) => errors.push(error));
        await scenario({ client, cluster, home, page });
        expect(errors).toEqual([]);
      }),
    );
  test.skipIf(!hasBrowser)(title, run, TEST_MS_MAX);
}

pageTest("finds locks, leases and keys in any case and padding", 1, async ({ client, page }) => {
  const post = (path, body) =>
    fetch(new URL(path, page.url()), { method: "POST", body: JSON.stringify(body) });
  const names = [...Array.from({ length: 24 }, (_, at) => `Batch/${10 + at}`), "Deploy/Prod"];
  for (const name of names) expect((await post(`/v1/locks/${name}`, { ttl: "1h" })).ok).toBe(true);
  for (const key of ["app/Mode", "app/padded "]) await client.set(key, "x");

  await show(page, "Coordination");
  await waitForElements(page, ".locks tbody tr", 20);
  await button(page, "Next").click();
  await waitForElements(page, ".locks tbody tr", 5);
  expect(await accessibilityViolations(page)).toEqual([]);
  for (const text of ["deploy", "batch/11", "Deploy/Prod "]) {
    await field(page, "Lock name").fill(text);
    await see(page, ".locks tbody tr", text.trim());
    await waitForElements(page, ".locks tbody tr", 1);
  }
  const { lease } = (await client.lockQueue("Deploy/Prod")).holder;
  await field(page, "Lease or key").fill(` ${lease} `);
  await see(page, ".lease-row", lease);

  await show(page, "Keys");
  for (const [text, found] of [
    [" app/mode\t", "app/Mode"],
    ["app/padded\\u0020", "app/padded\\u0020"],
  ]) {
    await field(page, "Search").fill(text);
    await see(page, ".key-list li", found);
    await see(page, ".scan-status", "1 key matches.");
  }
  await show(page, "Usage");
  await field(page, "Key prefix").fill("APP");
  await see(page, ".panel-prefixes", "case-sensitive");
});

pageTest("finds queues and jobs, and shows who holds a job", 1, async ({ client, page }) => {
  const post = async (route, body) => {
    const url = new URL(`/v1/jobs/${route}`, page.url());
    return (await fetch(url, { method: "POST", body: JSON.stringify(body) })).json();
  };
  await client.queue("Mail").add(1, { id: "sent" });
  const { job } = await post("claim", { queue: "Mail", ttl: "1m" });
  await post("complete", { claim: job.claim, result: "done", keep: "1h" });
  await client.queue("pages").addMany(["held", "left", "left "].map((id) => ({ id, value: 1 })));
  await post("claim", { queue: "pages", ttl: "10m" });
  await post("claim", { queue: "pages", ttl: "1s" });

  await show(page, "Queues");
  await waitForElements(page, ".panel-queues tbody tr", 2);
  await field(page, "Queue name").fill(" mail ");
  await waitForElements(page, ".panel-queues tbody tr", 1);
  await page.getByRole("link", { name: "Mail", exact: true }).click();
  await field(page, "Job ID").fill(" sent ");
  await button(page, "Find").click();
  await see(page, ".job-dialog", "done");

  await page.goto(new URL("#queues/pages/active", page.url()).href);
  await see(page, ".panel-jobs tbody tr", /held.*over HTTP, .*min.* left/);
  await see(page, ".panel-jobs tbody tr", /left.*lost; the job waits/);
  await field(page, "Job ID").fill("left ");
  await button(page, "Find").click();
  await see(page, ".job-dialog", /left\\u0020 of pages.*ready/);
});

pageTest(
  "keeps its place, and leaves a dead leader",
  3,
  async ({ client, cluster, home, page }) => {
    for (const key of ["app/one", "other"]) await client.set(key, "x");
    const { leader, other } = await rolesOf(cluster);
    const entries = (node) => `[aria-label="Entries of node ${node.id}"] tbody tr`;
    await page.getByRole("radio", { name: `Node ${other.id}` }).check({ force: true });
    await field(page, "Key prefix").fill("app/ ");
    await button(page, "Search").click();
    await waitForElements(page, entries(other), 1);
    await show(page, "Keys");
    await eventually("the place in the URL", EVENT_MS_MAX, () =>
      page.url().endsWith(`#keys?node=${other.id}&prefix=app%2F+`) ? true : null,
    );
    await page.reload();
    await show(page, "Cluster");
    await see(page, entries(other), "app/one");
    await waitForElements(page, entries(other), 1);
    expect(await field(page, "Key prefix").inputValue()).toBe("app/ ");

    await button(page, "Show all").click();
    await page.getByRole("radio", { name: "Follow the leader" }).check({ force: true });
    await waitForElement(page, entries(leader));
    await page.goBack();
    await waitForElement(page, ".panel-keys");
    await page.goForward();
    await waitForElement(page, entries(leader));
    expect(page.url()).toEndWith("#cluster");
    await Promise.all([leader.kill(), other.kill()]);
    await waitForElement(page, entries(home));

    await page.setViewportSize({ width: 360, height: 800 });
    await page.reload();
    await waitForElements(page, '.band[data-role="lost"]', 2);
    await see(page, ".node-role", "Pre-candidate");
    const cut = await page
      .locator(".node-role")
      .evaluateAll((all) => all.filter((one) => one.scrollWidth > one.clientWidth).length);
    expect(cut).toBe(0);
  },
);
