/** The usage view of the dashboard, in a real browser on three real nodes with accounts. */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { TEST_MS_MAX } from "../../support/timeouts";
import { enableAccounts } from "../harness/accounts";
import { accessibilityViolations, hasBrowser, openPage, withBrowser } from "../harness/browser";
import { withCluster } from "../harness/cluster";
import {
  confirmMembers,
  rolesOf,
  show,
  urlOf,
  waitForElement,
  waitForElements,
} from "./page-actions";

test.skipIf(!hasBrowser)(
  "the dashboard shows which prefixes and accounts hold the memory and the budgets",
  () =>
    withCluster({}, (cluster) =>
      withBrowser(async (browser) => {
        const { one: home, other } = await rolesOf(cluster);
        const { token } = await enableAccounts(home);
        const endpoints = [`127.0.0.1:${other.apiPort}`];
        const admin = createClient({ endpoints, token });
        const account = await admin.accounts.add({ name: "shop", read: ["o/"], write: ["o/"] });
        const shop = createClient({ endpoints, token: account.token });
        await shop.set("o/open/1", "x".repeat(600_000));
        await shop.set("o/done/1", "x".repeat(300_000));
        await admin.set("<img src=x>\n/1", "x".repeat(100_000));
        await shop.leases.grant(600_000);
        const enough = new AbortController();
        const watch = shop.watch({ prefix: "o/", signal: enough.signal });
        const watching = watch.next().catch(() => {});

        const { page } = await openPage(browser, `${urlOf(home)}#usage`);
        await page.getByLabel("Token, or name:password").fill(token);
        await page.getByRole("button", { name: "Sign in" }).click();
        await waitForElement(page, '.panel-prefixes tr:has-text("o/open/") >> text=shop');
        await waitForElement(page, ".panel-owners >> text=shop");
        await confirmMembers(page);
        await waitForElement(page, `.panel-budgets-${other.id} .holders >> text=shop 1`);
        expect(await page.locator(".panel-prefixes").textContent()).toContain("<img src=x>\\n/");
        expect(await accessibilityViolations(page)).toEqual([]);
        await page.setViewportSize({ width: 390, height: 800 });
        expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(390);

        await page.getByRole("button", { name: "o/open/" }).click();
        await waitForElements(page, ".panel-prefixes tbody tr", 1);
        await waitForElement(page, ".panel-prefixes >> text=o/open/1");
        await show(page, "Coordination");
        await waitForElement(page, ".panel-leases >> text=shop");
        enough.abort();
        await watching;
      }),
    ),
  TEST_MS_MAX,
);
