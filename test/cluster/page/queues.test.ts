/** The queues view of the dashboard, in a real browser on a real node with accounts. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { type Client, createClient, type Queue } from "../../../src/client";
import { queueHash } from "../../../src/ui/dashboard/view/route";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { enableAccounts } from "../harness/accounts";
import { accessibilityViolations, hasBrowser, openPage, withBrowser } from "../harness/browser";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { clickTwice, urlOf, waitForElement, waitForElements } from "./page-actions";

const MARKUP = "<img src=x>\u202e";
const SHOWN = "<img src=x>\\u202e";
const HOUR_MS = 3_600_000;
const ROWS = ".panel-jobs tbody tr";
/** If set, screenshots are saved to this directory. */
const shotsDirectory = process.env.TABLE_SCREENSHOTS;

interface Scene {
  readonly admin: Client;
  readonly page: Page;
  readonly click: (name: string) => Promise<void>;
  readonly visit: (hash: string) => Promise<unknown>;
  readonly signIn: (token: string) => Promise<void>;
  /** Waits until an element that matches `selector` contains `text`. */
  readonly see: (selector: string, text: string) => Promise<void>;
}

function pageTest(name: string, scenario: (scene: Scene) => Promise<void>): void {
  const run = () =>
    withCluster({ size: 1 }, (cluster) =>
      withBrowser(async (browser) => {
        const node = cluster.node(1);
        const { token } = await enableAccounts(node);
        const admin = createClient({ endpoints: [`127.0.0.1:${node.apiPort}`], token });
        const { page } = await openPage(browser, `${urlOf(node)}#queues`);
        const errors: Error[] = [];
        page.on("pageerror", (error) => errors.push(error));
        const click = (name: string) => page.getByRole("button", { name, exact: true }).click();
        const signIn = async (as: string) => {
          await page.getByLabel("Token, or name:password").fill(as);
          await click("Sign in");
        };
        const see = (selector: string, hasText: string) =>
          page.locator(selector, { hasText }).first().waitFor({ timeout: EVENT_MS_MAX });
        const visit = (hash: string) => page.goto(urlOf(node) + hash);
        await signIn(token);
        await scenario({ admin, click, page, see, signIn, visit });
        expect(errors).toEqual([]);
      }),
    );
  test.skipIf(!hasBrowser)(name, run, TEST_MS_MAX);
}

/** Runs each ready job once, so that it becomes a dead letter or waits an hour for its retry. */
async function failAll(queue: Queue, maxAttempts: number): Promise<void> {
  const fail = () => Promise.reject(new TypeError(MARKUP, { cause: new Error("refused") }));
  await using _worker = await queue.work(fail, { maxAttempts, retryDelayMs: () => HOUR_MS });
  await eventually("failed jobs", EVENT_MS_MAX, async () => {
    const { active, ready } = await queue.counts();
    return active + ready === 0 ? true : null;
  });
}

async function expectUsable(page: Page, name: string): Promise<void> {
  for (const width of [360, 700, 1360]) {
    await page.setViewportSize({ width, height: 800 });
    if (shotsDirectory !== undefined) {
      await page.screenshot({ path: join(shotsDirectory, `${name}-${width}.png`) });
    }
    const overflowing = await page
      .locator("html, dialog, .scroll")
      .evaluateAll((all) => all.filter((one) => one.scrollWidth > one.clientWidth).length);
    expect([name, width, overflowing]).toEqual([name, width, 0]);
  }
  expect(await page.locator("main img").count()).toBe(0);
  expect(await accessibilityViolations(page)).toEqual([]);
}

pageTest("shows jobs in every state, and a kept result", async ({ admin, page, see, visit }) => {
  const name = `shop/${MARKUP}`;
  const queue = admin.queue(name);
  await queue.add({ to: MARKUP }, { id: MARKUP });
  await failAll(queue, 1);
  await queue.add(new Uint8Array([0, 171, 255]), { id: "bytes", priority: 7 });
  await failAll(queue, 2);
  await queue.add("later", { id: "later", delayMs: HOUR_MS });
  await queue.addMany(["done", "hung", "waiting"].map((id) => ({ id, value: { id } })));
  const hung = Promise.withResolvers<null>();
  await using _worker = await queue.work(
    (job) => {
      if (job.id === "done") return { sent: MARKUP };
      job.progress({ percent: 40 });
      return hung.promise;
    },
    { keepMs: HOUR_MS },
  );
  using _release = { [Symbol.dispose]: () => hung.resolve(null) };

  await page.getByRole("link", { name: `shop/${SHOWN}`, exact: true }).click();
  await visit(queueHash({ name, state: "active" }));
  await see(ROWS, '{"percent":40}');
  await see(ROWS, `pid ${process.pid}`);
  await see(".panel-workers td", `pid ${process.pid}`);
  await expectUsable(page, "active");

  await page.getByRole("radio", { name: "Active" }).focus();
  await page.keyboard.press("ArrowLeft");
  await see(ROWS, "3 bytes of binary data");
  const cells = ["bytes", "1", "7", "in 60 min", SHOWN, "3 bytes of binary data", "PromoteCancel"];
  expect(await page.locator(`${ROWS} td`).allTextContents()).toEqual(cells);
  await page.getByRole("link", { name: "bytes" }).press("Enter");
  await see("dialog pre", "00 ab ff");
  await see("dialog pre", "caused by Error: refused");
  await expectUsable(page, "job");
  await page.keyboard.press("Escape");
  await waitForElement(page, `${ROWS} a:focus`);

  await visit(queueHash({ name, state: "dead" }));
  await see(ROWS, `{"to":"${SHOWN}"}`);
  await expectUsable(page, "dead");
  for (const [id, text] of [
    ["done", `"sent": "${SHOWN}"`],
    ["waiting", "ago"],
    ["missing", "no job with this ID"],
    ["x".repeat(5_000), "Cannot read the job"],
  ] as const) {
    await page.getByLabel("Job ID").fill(id);
    await page.keyboard.press("Enter");
    await see("dialog", text);
    await page.keyboard.press("Escape");
    await waitForElements(page, "dialog", 0);
  }
});

pageTest("pages through jobs without loading large values", async (scene) => {
  const { admin, click, page, see, visit } = scene;
  const ids = Array.from({ length: 60 }, (_, at) => `job-${at + 10}`);
  const mail = admin.queue("mail");
  await mail.addMany(ids.map((id) => ({ id, value: id })));
  await failAll(mail, 1);
  await visit("#queues/mail/dead");
  const listed: string[] = [];
  for (const first of ["job-10", "job-35", "job-60"]) {
    await see(`${ROWS}:first-child`, first);
    listed.push(...(await page.locator(`${ROWS} td:first-child`).allTextContents()));
    await page.getByRole("button", { name: "Next" }).press("Enter");
  }
  expect(listed).toEqual(ids);
  await click("Retry job job-69");
  await click("Retry job");
  await waitForElements(page, ROWS, 9);
  await click("Previous");
  await see(`${ROWS}:first-child`, "job-35");
  await expectUsable(page, "pages");

  const large = `${"x".repeat(900_000)}END`;
  for (const id of ids.slice(0, 12)) await admin.queue("large").add(large, { id });
  let bytes = 0;
  page.on("response", async (response) => {
    const { length } = await response.body().catch(() => "");
    bytes += length;
  });
  await visit("#queues/large");
  await see(ROWS, "xxxx");
  await admin.queue("large").add(large, { id: "last" });
  await see(ROWS, "last");
  expect(bytes).toBeWithin(large.length, 2 * large.length);
  await page.getByRole("link", { name: "Show" }).last().click();
  await click("Show all 900,003 characters");
  expect(await page.locator("dialog pre").textContent()).toBe(large);
});

pageTest("an action affects only the job and the queue that were shown", async (scene) => {
  const { admin, click, page, see, visit } = scene;
  const [mail, other] = [admin.queue("mail"), admin.queue("other")];
  for (const queue of [mail, other]) {
    await queue.addMany(["ann", "bob"].map((id) => ({ id, value: id })));
    await failAll(queue, 1);
  }
  await visit("#queues/mail/dead");
  await click("Retry job ann");
  await see("dialog", "Retry job ann of mail?");
  await expectUsable(page, "confirmation");
  await clickTwice(page, "Retry job");
  await see(".outcome", "Retried job ann of mail.");
  await click("Remove job bob");
  await click("Remove job");
  await see(".empty", "There are no dead jobs.");

  await visit("#queues/mail/ready");
  await click("Cancel job ann");
  await mail.cancel("ann");
  await mail.add("new", { id: "ann", delayMs: HOUR_MS });
  await click("Cancel job");
  await see(".outcome", "Nothing was changed");

  await visit("#queues/mail/delayed/ann");
  await page.locator("dialog").getByLabel("Promote job ann").click();
  await click("Promote job");
  await see("dialog dd", "ready");
  await page.locator("dialog").getByLabel("Cancel job ann").click();
  await click("Cancel job");
  await see("dialog", "no job with this ID");
  await page.keyboard.press("Escape");

  // The queue has no key left, and is still the one that is shown.
  await see(".choice", "Ready 0");
  await page.reload();
  await see("h2", "Queue mail");
  expect(await mail.counts()).toEqual({ ready: 0, delayed: 0, active: 0, dead: 0 });
  expect(await other.counts()).toEqual({ ready: 0, delayed: 0, active: 0, dead: 2 });
});

pageTest("closing a confirmation stops its retries", async ({ admin, click, page, see, visit }) => {
  await admin.queue("mail").add(1, { id: "ann" });
  await visit("#queues/mail");
  let writes = 0;
  await page.route("**/v1/**", (route) => {
    if (!route.request().postData()?.includes('"cancel_job"')) return route.continue();
    writes++;
    return route.abort();
  });
  await click("Cancel job ann");
  await click("Cancel job");
  await eventually("a retry", EVENT_MS_MAX, async () => (writes >= 2 ? true : null));
  await page.keyboard.press("Escape");
  await waitForElements(page, "dialog", 0);
  await page.unroute("**/v1/**");
  await see(".outcome", "may or may not have been made");
  expect(await admin.queue("mail").get("ann")).not.toBeNull();
});

pageTest("pauses and resumes a queue", async (scene) => {
  const { admin, click, page, see, visit } = scene;
  const mail = admin.queue("mail");
  await mail.add("ann");
  await visit("#queues/mail");
  await click("Pause");
  await click("Pause queue");
  await see(".notice", "This queue is paused.");
  expect((await mail.status()).isPaused).toBe(true);
  await expectUsable(page, "paused");
  await page.getByRole("link", { name: "All queues" }).click();
  await see(".panel-queues td", "mail paused");
  await expectUsable(page, "list");
  await page.goBack();
  await click("Resume");
  await click("Resume queue");
  await waitForElements(page, ".panel-jobs .notice", 0);
  expect((await mail.status()).isPaused).toBe(false);
});

pageTest("an account that may only read a prefix sees its jobs and no actions", async (scene) => {
  const { admin, click, page, see, signIn, visit } = scene;
  const viewer = await admin.accounts.add({ name: "viewer", read: ["shop/mail/"] });
  await admin.queue("secret").add(1);
  const mail = admin.queue("shop/mail");
  await mail.add(1, { id: "done" });
  const worker = await mail.work(() => "sent", { keepMs: HOUR_MS });
  await mail.result("done");
  await worker.close();
  await mail.add({ to: "ann" }, { id: "ann" });
  await click("Sign out");
  await signIn(viewer.token ?? "");
  await see(".aside", "outside shop/mail/");
  await waitForElements(page, ".panel-queues tbody tr", 1);
  await page.getByRole("link", { name: "shop/mail" }).click();
  await see(ROWS, '{"to":"ann"}');
  await page.getByRole("link", { name: "ann" }).click();
  await see("dialog pre", '"to": "ann"');
  expect(await page.locator("main button").allTextContents()).toEqual(["Find", "Close"]);
  await visit(queueHash({ name: "shop/mail", state: "ready", job: "done" }));
  await see("dialog pre", "sent");
  expect(await page.locator(".read-failure").count()).toBe(0);
  await visit("#queues/secret");
  await see(".read-failure", "Cannot read the jobs");
  expect(await page.locator(ROWS).count()).toBe(0);
});
