/** What real nodes keep of the past: on the dashboard, and without a quorum. */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { enableAccounts } from "../harness/accounts";
import { accessibilityViolations, hasBrowser, openPage, withBrowser } from "../harness/browser";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { rolesOf, urlOf, waitForElement, writeSome } from "./page-actions";

/** Counts the pixels of the throughput plot that have the accent colour, which is green. */
function countAccentPixels(): number {
  const canvas = document.querySelector(".plot canvas");
  // The lower half has the line of an idle cluster.
  const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height / 2);
  return data.filter((green, at) => at % 4 === 1 && green > data[at - 1] + 60).length;
}

test.skipIf(!hasBrowser)(
  "the load plots show a spike that ended before the page was opened",
  () =>
    withCluster({ size: 1 }, (cluster) =>
      withBrowser(async (browser) => {
        const node = await cluster.leader();
        await writeSome(cluster, 200);
        const { inspection } = createClient({ endpoints: [`127.0.0.1:${node.apiPort}`] });
        await eventually("two idle intervals", EVENT_MS_MAX, async () => {
          const { intervals } = await inspection.load();
          return intervals.slice(-2).every(({ writes }) => writes.total === 0) || null;
        });
        const { page } = await openPage(browser, urlOf(node));
        await waitForElement(page, ".plot canvas");
        await eventually("the spike", EVENT_MS_MAX, async () =>
          (await page.evaluate(countAccentPixels)) > 20 ? true : null,
        );
        expect(await accessibilityViolations(page)).toEqual([]);
      }),
    ),
  TEST_MS_MAX,
);

test(
  "a node without a quorum serves its load and settings to the accounts that may read them",
  () =>
    withCluster({ flags: ["--cluster-token", "hunter2"] }, async (cluster) => {
      const { leader, one, other } = await rolesOf(cluster);
      const { token } = await enableAccounts(one);
      const as = (token?: string) =>
        createClient({ endpoints: [`127.0.0.1:${one.apiPort}`], token });
      const admin = as(token);
      const reader = await admin.accounts.add({ name: "reader", read: [""] });
      await admin.accounts.add({ name: "ops", password: "correct horse", cluster: "operate" });
      // A linearizable read makes this node apply the new accounts.
      await admin.get("a");
      await expect(as(reader.token).inspection.settings()).rejects.toMatchObject({
        code: "forbidden",
      });
      await Promise.all([leader.kill(), other.kill()]);

      const load = await eventually("a failed write", EVENT_MS_MAX, async () => {
        await expect(admin.set("a", 1, { timeoutMs: 1_500 })).rejects.toThrow();
        const found = await as(reader.token).inspection.load();
        return found.intervals.some(({ writes }) => writes.failed > 0) ? found : null;
      });
      expect(load.slow_requests.map(({ kind }) => kind)).toContain("write");
      await eventually("the record of blocked writes", EVENT_MS_MAX, async () => {
        const { items } = await admin.inspection.transitions({ machine: "writes" });
        return items.at(-1)?.to === "no_leader" || null;
      });
      const { settings, version } = await as("ops:correct horse").inspection.settings();
      expect(version).toMatch(/^\d+\./);
      expect(settings).toContainEqual({ name: "cluster-token", value: null, is_default: false });
      await expect(as().inspection.load()).rejects.toMatchObject({ code: "unauthenticated" });
    }),
  TEST_MS_MAX,
);
