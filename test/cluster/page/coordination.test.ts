/** Watches, leases and locks in the dashboard, in a real browser on three real nodes. */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { TEST_MS_MAX } from "../../patience";
import { barriersOf, browserPath, lookAt, withBrowser } from "../harness/browser";
import { withCluster } from "../harness/cluster";
import { rolesOf, sees, show, urlOf } from "./visit";

test.if(browserPath !== null)(
  "the dashboard shows live changes, leases with their keys, and lock holders and waiters",
  () =>
    withCluster({}, (cluster) =>
      withBrowser(async (browser) => {
        const { one: home, other } = await rolesOf(cluster);
        const client = createClient({ endpoints: [`127.0.0.1:${other.apiPort}`] });
        const { complaints, page } = await lookAt(browser, `${urlOf(home)}#coordination`);
        await sees(page, "text=No locks are held.");
        const lease = await client.lease({ ttlMs: 30_000 });
        await client.set("services/a", "10.0.0.5:80", { lease: lease.id });
        await sees(page, ".panel-changes >> text=10.0.0.5:80");
        await sees(page, ".panel-leases >> text=services/a");
        await client.lock(
          "backup",
          async () => {
            const enough = new AbortController();
            const options = { value: "host-2", signal: enough.signal };
            const waiting = client.lock("backup", () => {}, options).catch(() => {});
            await sees(page, ".panel-locks >> text=host-1");
            await sees(page, ".panel-locks >> text=host-2");
            expect(await barriersOf(page)).toEqual([]);
            enough.abort();
            await waiting;
          },
          { value: "host-1" },
        );
        await lease.end();
        await sees(page, ".panel-changes >> text=deleted");
        expect(complaints).toEqual([]);
        await home.kill();
        await client.set("services/b", "10.0.0.6:80", { timeoutMs: TEST_MS_MAX });
        await sees(page, ".panel-changes >> text=10.0.0.6:80");
      }),
    ),
  TEST_MS_MAX,
);

test.if(browserPath !== null)(
  "without a quorum, every view shows a warning instead of an empty lock list",
  () =>
    withCluster({}, (cluster) =>
      withBrowser(async (browser) => {
        const { leader, one: home, other } = await rolesOf(cluster);
        const { page } = await lookAt(browser, urlOf(home));
        await sees(page, '.why[data-condition="well"]');
        await Promise.all([leader.kill(), other.kill()]);
        await sees(page, '.why[data-condition="down"] >> text=No leader: 2 voters needed');
        const underWay = new Set<unknown>();
        let underWayMax = 0;
        page.on("request", (request) => {
          if (!request.url().includes("/v1/leases")) return;
          underWayMax = Math.max(underWayMax, underWay.add(request).size);
        });
        page.on("requestfinished", (request) => underWay.delete(request));
        page.on("requestfailed", (request) => underWay.delete(request));
        await show(page, "Coordination");
        await sees(page, '.notice[data-notice="down"] >> text=No leader: 2 voters needed');
        await sees(page, "text=Reading the locks…");
        // A read fails after five seconds, so several would be in flight by then.
        await page.waitForResponse((response) => response.url().includes("/v1/leases"));
        expect(underWayMax).toBe(1);
        await sees(page, ".panel-locks >> text=Cannot read the locks");
        await sees(page, ".panel-leases >> text=Cannot read the leases");
        expect(await page.getByText("No locks are held.").count()).toBe(0);
        await show(page, "Keys");
        await sees(page, "text=Cannot read the keys");
        await leader.start();
        await sees(page, ".key-list li");
      }),
    ),
  TEST_MS_MAX,
);
