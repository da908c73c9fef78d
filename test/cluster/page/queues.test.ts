/** The queues view of the dashboard, in a real browser on a real node with accounts. */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { enableAccounts } from "../harness/accounts";
import { accessibilityViolations, hasBrowser, openPage, withBrowser } from "../harness/browser";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { clickTwice, urlOf, waitForElement, waitForElements } from "./page-actions";

const MARKUP = "<img src=x>\u202e";
const SHOWN = "<img src=x>\\u202e";

test.skipIf(!hasBrowser)(
  "the dashboard shows the queues that an account may read, and resolves dead letters",
  () =>
    withCluster({ size: 1 }, (cluster) =>
      withBrowser(async (browser) => {
        const node = cluster.node(1);
        const { token } = await enableAccounts(node);
        const admin = createClient({ endpoints: [`127.0.0.1:${node.apiPort}`], token });
        const viewer = await admin.accounts.add({ name: "viewer", read: ["shop/"] });
        await admin.queue(MARKUP).add(1);
        const mail = admin.queue("shop/mail");
        for (const id of ["ann", "bob", MARKUP]) await mail.add({ to: id }, { id });
        const fail = () => Promise.reject(new TypeError(MARKUP, { cause: new Error("refused") }));
        const failing = await mail.work(fail, { maxAttempts: 1 });
        await eventually("dead letters", EVENT_MS_MAX, async () =>
          (await mail.counts()).dead === 3 ? true : null,
        );
        await failing.close();
        await using _idle = await admin.queue("shop/receipts").work(() => {});

        const { page } = await openPage(browser, `${urlOf(node)}#queues`);
        const signIn = async (as: string) => {
          await page.getByLabel("Token, or name:password").fill(as);
          await page.getByRole("button", { name: "Sign in" }).click();
        };
        const click = (name: string) => page.getByRole("button", { name, exact: true }).click();
        await signIn(token);
        await waitForElements(page, ".panel-queues tbody tr", 3);
        expect(await page.locator(".panel-queues").textContent()).toContain(SHOWN);
        await click("shop/receipts");
        await waitForElement(page, ".panel-workers td >> text=running");
        await click("shop/mail");
        await waitForElements(page, ".panel-dead-letters tbody tr", 3);
        await page.locator(".panel-dead-letters summary").first().click();
        expect(await page.locator(".panel-dead-letters pre").first().textContent()).toContain(
          SHOWN,
        );
        expect(await page.locator("main img").count()).toBe(0);
        expect(await accessibilityViolations(page)).toEqual([]);
        await page.setViewportSize({ width: 390, height: 800 });
        expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(390);

        await clickTwice(page, "Retry job ann");
        await waitForElements(page, ".panel-dead-letters tbody tr", 2);
        expect(await page.locator(".outcome").textContent()).toContain("Retried job ann");
        // The second click of a double click can land on the next job.
        await page.getByLabel("Retry job bob").dispatchEvent("click", { detail: 2 });
        await click("Remove job bob");
        await clickTwice(page, "Remove");
        await waitForElements(page, ".panel-dead-letters tbody tr", 1);
        expect(await page.locator(".outcome").textContent()).toContain("Removed job bob");
        expect(await mail.counts()).toEqual({ ready: 1, delayed: 0, active: 0, dead: 1 });

        await click("Sign out");
        await signIn(viewer.token ?? "");
        await waitForElements(page, ".panel-queues tbody tr", 2);
        await waitForElements(page, ".panel-dead-letters tbody tr", 1);
        expect(await page.locator(".panel-dead-letters button, .read-failure").count()).toBe(0);
        await page.getByLabel("Queue name prefix").fill("shop/r");
        await waitForElements(page, ".panel-queues tbody tr", 1);
      }),
    ),
  TEST_MS_MAX,
);
