/** With authentication on, the dashboard shows nothing until the user signs in. */
import { expect, test } from "bun:test";
import { TEST_MS_MAX } from "../../support/timeouts";
import { enableAccounts } from "../harness/accounts";
import { accessibilityViolations, hasBrowser, openPage, withBrowser } from "../harness/browser";
import { withCluster } from "../harness/cluster";
import {
  confirmMembers,
  expectEveryPanelFilled,
  rolesOf,
  show,
  urlOf,
  waitForElement,
  waitForElements,
  writeSome,
} from "./page-actions";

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
        await confirmMembers(page);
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

test.skipIf(!hasBrowser)(
  "without TLS, the token goes to the other members only after the user has confirmed them",
  () =>
    withCluster({}, (cluster) =>
      withBrowser(async (browser) => {
        await writeSome(cluster, 10);
        const { one: home, other } = await rolesOf(cluster);
        const { page } = await openPage(browser, urlOf(home));
        // The page is connected to every node when authentication is turned on.
        await waitForElements(page, '.node[data-presence="live"]', 3);
        const recipients = new Set();
        page.on("request", (request) => {
          if (request.headers().authorization) recipients.add(new URL(request.url()).port);
        });
        const { token } = await enableAccounts(home);
        const signIn = async () => {
          await page.getByLabel("Token, or name:password").fill(token);
          await page.getByRole("button", { name: "Sign in" }).click();
          await waitForElement(page, `[data-notice="unconfirmed"] >> text=:${other.apiPort}`);
        };
        await signIn();
        await waitForElements(page, '.node[data-presence="indirect"]', 2);
        await waitForElement(page, ".entries tbody tr");
        expect(await accessibilityViolations(page)).toEqual([]);
        await show(page, "Statecharts");
        await waitForElement(page, '.state[data-lit="true"][data-state^="follower"]');
        await show(page, "Keys");
        await waitForElement(page, ".key-list li");
        await show(page, "Cluster");
        expect([...recipients]).toEqual([`${home.apiPort}`]);

        await confirmMembers(page);
        await waitForElements(page, '.node[data-presence="live"]', 3);
        expect(recipients.size).toBe(3);
        await page.reload();
        await waitForElements(page, '.node[data-presence="live"]', 3);

        await page.getByRole("button", { name: "Sign out" }).click();
        await signIn();
        await home.stop();
        await confirmMembers(page);
        await waitForElement(page, '[data-notice="elsewhere"]');
      }),
    ),
  TEST_MS_MAX,
);
