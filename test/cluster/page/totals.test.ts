/** The totals on the first page of the dashboard, in a real browser on three real nodes. */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { TEST_MS_MAX } from "../../support/timeouts";
import { accessibilityViolations, hasBrowser, withBrowser } from "../harness/browser";
import { withCluster } from "../harness/cluster";
import { rolesOf, show, urlOf, waitForElement } from "./page-actions";

test.skipIf(!hasBrowser)(
  "the dashboard loads with an invalid locale, shows totals and fits the editor to a value",
  () =>
    withCluster({}, (cluster) =>
      withBrowser(async (browser) => {
        const { one: home, other } = await rolesOf(cluster);
        const client = createClient({ endpoints: [`127.0.0.1:${other.apiPort}`] });
        // The harness has already written one key.
        await client.set("lines", "line\n".repeat(19));
        await client.leases.grant(600_000);
        await client.leases.grant(600_000);
        const stop = new AbortController();
        const watching = client
          .watch({ prefix: "o/", signal: stop.signal })
          .next()
          .catch(() => {});

        const page = await browser.newPage();
        await page.addInitScript(() => {
          Object.defineProperty(Navigator.prototype, "language", { get: () => "C" });
        });
        await page.goto(urlOf(home));
        await waitForElement(page, '.totals:text-is("2 keys, 2 leases, 1 watch")');
        stop.abort();
        await watching;
        await waitForElement(page, '.totals:text-is("2 keys, 2 leases, 0 watches")');
        expect(await accessibilityViolations(page)).toEqual([]);
        await show(page, "Keys");
        await page.locator('a[title="lines"]').click();
        await waitForElement(page, 'textarea[rows="20"]');
      }),
    ),
  TEST_MS_MAX,
);
