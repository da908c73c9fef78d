/** With authentication on, the dashboard shows nothing until the user signs in. */
import { expect, test } from "bun:test";
import { TEST_MS_MAX } from "../../support/timeouts";
import { enableAccounts } from "../harness/accounts";
import { hasBrowser, openPage, withBrowser } from "../harness/browser";
import { withCluster } from "../harness/cluster";
import { expectEveryPanelFilled, rolesOf, urlOf, waitForElement, writeSome } from "./page-actions";

test.skipIf(!hasBrowser)(
  "the dashboard requires a token and shows nothing after signing out",
  () =>
    withCluster({}, (cluster) =>
      withBrowser(async (browser) => {
        await writeSome(cluster, 10);
        const { one: home } = await rolesOf(cluster);
        const { token } = await enableAccounts(home);
        const tab = await openPage(browser, urlOf(home));
        const { page } = tab;
        await waitForElement(page, ".sign-in");
        // A headless browser shows no dialog, so check for the challenge that would open one.
        const challenges = new Set();
        page.on("response", (response) => {
          if (response.status() === 401) challenges.add(response.headers()["www-authenticate"]);
        });
        expect(await page.locator(".node").count()).toBe(0);
        await page.getByLabel("Token, or name:password").fill("balsa_wrong");
        await page.getByRole("button", { name: "Sign in" }).click();
        await waitForElement(page, "[role=alert]");
        await page.getByLabel("Token, or name:password").fill(token);
        await page.getByRole("button", { name: "Sign in" }).click();
        await expectEveryPanelFilled(tab);
        expect(await page.content()).not.toContain(token);
        expect(page.url()).not.toContain(token);
        await page.getByRole("button", { name: "Sign out" }).click();
        await waitForElement(page, ".sign-in");
        expect([...challenges]).toEqual(['Bearer realm="balsa"']);
      }),
    ),
  TEST_MS_MAX,
);
