/** Tests that the dashboard shows both sides of a partition, whichever node serves it. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import type { Browser } from "playwright-core";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { accessibilityViolations, hasBrowser, openPage, withBrowser } from "../harness/browser";
import { eventually } from "../harness/deadline";
import { DevFolder } from "../harness/dev-folder";
import { waitForElement, waitForElements } from "./page-actions";

/** If set, the screenshots are saved to this directory. */
const shotsDirectory = process.env.BALSA_CHART_SCREENSHOTS;

/** For each side, the IDs of the nodes whose cards are inside its area. */
const CARDS_BY_SIDE = `[...document.querySelectorAll(".partition-side")].map((side) =>
  [...document.querySelectorAll(".node")].filter((node) => {
    const [a, b] = [side.getBoundingClientRect(), node.getBoundingClientRect()];
    return a.top < b.top && b.bottom < a.bottom && a.left < b.left && b.right < a.right;
  }).map((node) => Number(node.dataset.node)))`;

async function expectSides(browser: Browser, folder: DevFolder, size: number): Promise<void> {
  const { leader } = JSON.parse(await folder.balsa("status --json"));
  const ids = Array.from({ length: size }, (_, at) => at + 1);
  const companion = size === 5 ? ((leader.id + 1) % size) + 1 : null;
  const minority = ids.filter((id) => id === leader.id || id === companion);
  const majority = ids.filter((id) => !minority.includes(id));
  await folder.balsa(`dev isolate ${minority.join(" ")}`);
  const views = [
    { name: "majority", home: majority[0], width: 1366 },
    { name: "minority", home: leader.id, width: 1366 },
    { name: "phone", home: leader.id, width: 390, colorScheme: "dark" },
  ] as const;
  for (const { home, name, ...options } of views) {
    const { page } = await openPage(browser, `http://${folder.address(home)}/`, {
      ...options,
      height: 800,
    });
    if (name === "minority" && size === 3) {
      // The page must retry a node that its gateway cannot reach.
      const url = `http://${folder.address(majority[0])}/v1/inspect`;
      await page.route(url, (route) => route.fulfill({ status: 404 }), { times: 1 });
      await page.reload();
    }
    await waitForElement(page, `[data-side="majority"][data-nodes="${majority}"]`);
    await waitForElement(page, `[data-side="minority"][data-nodes="${minority}"]`);
    await waitForElements(page, '.node[data-presence="live"]', size);
    await waitForElement(page, ".why-says >> text=/^Network partition: .* leader is node/");
    await waitForElement(page, '.link[data-kind="append"]');
    await eventually(
      "each card to be inside its side",
      EVENT_MS_MAX,
      async () => Bun.deepEquals(await page.evaluate(CARDS_BY_SIDE), [majority, minority]) || null,
    );
    if (shotsDirectory !== undefined) {
      await page.screenshot({ path: join(shotsDirectory, `partition-${size}-${name}.png`) });
    }
    if (name === "phone") {
      expect(await accessibilityViolations(page)).toEqual([]);
      await folder.balsa("dev heal");
      await waitForElements(page, ".partition-side", 0);
      await folder.balsa(`dev kill ${majority[0]}`);
      await waitForElement(page, '.log-row[data-presence="lost"]');
      expect(await accessibilityViolations(page)).toEqual([]);
    }
    await page.close();
  }
}

test.skipIf(!hasBrowser).each([3, 5])(
  "shows the two sides of a partition of %d nodes",
  async (size) => {
    await using folder = new DevFolder();
    await folder.start(`src/balsa.sh dev --port ${folder.port}`).prints(/ready in/);
    for (let count = 3; count < size; count++) await folder.balsa("dev add");
    await withBrowser((browser) => expectSides(browser, folder, size));
  },
  TEST_MS_MAX,
);
