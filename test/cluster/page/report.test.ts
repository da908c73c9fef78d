/** Writes reports of a real cluster, and opens them in a browser from `file://`. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { createClient } from "../../../src/client";
import { REQUEST_TIMEOUT_MS_DEFAULT } from "../../../src/program/cli/commands/report";
import { requires } from "../../support/requirements";
import { EVENT_MS_MAX, realMs, TEST_MS_MAX } from "../../support/timeouts";
import { parseReport } from "../../ui/report/report-file";
import { accessibilityViolations, hasBrowser, openPage, withBrowser } from "../harness/browser";
import { type Cluster, withCluster } from "../harness/cluster";
import { balsa } from "../harness/command";
import { eventually } from "../harness/deadline";
import type { NodeProcess } from "../harness/node-process";
import { rolesOf, waitForElement, writeSome } from "./page-actions";

const HOSTILE = `</script><img src=x onerror="document.title='run'"><!--`;
/** A folder for screenshots and a printout, to review the layout. */
const PICTURES = process.env.REPORT_PICTURES;
const shotsDirectory = process.env.BALSA_SCREENSHOTS;

const timeoutOption = () => ["--timeout", `${realMs(REQUEST_TIMEOUT_MS_DEFAULT)}ms`];

async function report(cluster: Cluster, nodes: readonly NodeProcess[], ...options: string[]) {
  const file = join(cluster.folder, "report.html");
  const result = await balsa(nodes, ["report", file, ...timeoutOption(), ...options]);
  expect([result.code, result.err]).toEqual([0, ""]);
  const html = readFileSync(file, "utf8");
  return { ...result, ...parseReport(html), html, url: `file://${file}` };
}

const roleOf = (page: Page, { id }: NodeProcess) =>
  page.locator(`.node[data-node="${id}"]`).getAttribute("data-role");

/** Steps back from the end of the report to the last moment at which `node` led. */
async function rewindToLeader(page: Page, node: NodeProcess): Promise<void> {
  await page.getByRole("button", { name: "Previous transition" }).focus();
  await eventually("the earlier leader", EVENT_MS_MAX, async () => {
    await page.keyboard.press("Enter");
    return (await roleOf(page, node)) === "leader" || null;
  });
}

test.skipIf(!hasBrowser)(
  "shows a killed leader at every moment, in light and dark and on a phone",
  () =>
    withCluster({ size: 3 }, async (cluster) => {
      await cluster.writable();
      await writeSome(cluster, 300);
      const { leader, one } = await rolesOf(cluster);
      await leader.kill();
      await cluster.writable();
      await writeSome(cluster, 300);
      const successor = await cluster.leader();
      const hostile = join(cluster.folder, HOSTILE);
      await Bun.write(join(hostile, "journal-1"), "damaged");
      const directories = ["--data", leader.options.dataDirectory, "--data", hostile];
      const { data, out, story, url } = await report(cluster, [one], ...directories);
      expect(data.nodes.filter(({ responded }) => !responded)).toMatchObject([{ id: leader.id }]);
      expect(out).toStartWith(story.sentences.join("\n"));
      expect(out).toContain(`No response from node ${leader.id}: `);

      await withBrowser(async (browser) => {
        const views = [
          { colorScheme: "light", width: 1360 },
          { colorScheme: "dark", width: 1360 },
          { colorScheme: "light", width: 375 },
        ] as const;
        for (const view of views) {
          const { consoleErrors, hosts, page } = await openPage(browser, url, view);
          const titles = story.incidents.map(({ title }) => title);
          expect(await page.locator(".incidents b").allTextContents()).toEqual(titles);
          const details = page.locator(".incidents p").last();
          expect(await details.isVisible()).toBe(false);
          await page.locator(".incidents summary").last().press("Enter");
          expect(await details.isVisible()).toBe(true);
          expect(await details.textContent()).toBe(story.incidents.at(-1).text);
          expect(await page.locator(".panel-nodes .notice b").textContent()).toBe(hostile);
          expect(await page.locator("img").count()).toBe(0);
          expect([await roleOf(page, leader), await roleOf(page, successor)]).toEqual([
            "lost",
            "leader",
          ]);
          await page.locator(`.node[data-node="${successor.id}"]`).click();
          await waitForElement(page, '.state[data-lit="true"][data-state="leader"]');
          // A phone shows substates only in the full chart.
          if (view.width === 375) await page.getByLabel("Details").check();
          await waitForElement(page, '.state[data-lit="true"][data-state="leader.serving"]');
          await waitForElement(page, ".plot canvas");
          const path = `${PICTURES}/${view.colorScheme}-${view.width}`;
          await page.evaluate("scrollTo(0, 0)");
          if (PICTURES) await page.screenshot({ path: `${path}.png`, fullPage: true });
          if (PICTURES && view.colorScheme === "dark") await page.pdf({ path: `${path}.pdf` });
          expect(await accessibilityViolations(page)).toEqual([]);
          expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(view.width);

          await rewindToLeader(page, leader);
          expect(await roleOf(page, successor)).toBe("follower");
          await waitForElement(page, '.state[data-lit="true"][data-state="follower"]');
          // Stepping back can shift the slider's range to before the election.
          await page.getByRole("button", { name: "All", exact: true }).click();
          await page.getByRole("slider").press("End");
          expect(await roleOf(page, successor)).toBe("leader");
          await page
            .getByRole("button", { name: /^Go to/ })
            .last()
            .click();
          expect(await page.evaluate("document.activeElement.type")).toBe("range");
          expect((await page.locator(".time-control").boundingBox()).y).toBeLessThan(300);
          const moment = await page.locator(".moment").getAttribute("datetime");
          expect(Date.parse(moment ?? "")).toBeGreaterThan(story.incidents.at(-1)?.from_ms ?? NaN);
          expect(await roleOf(page, leader)).toBe("lost");
          expect(await page.locator(".timeline .outage-band").count()).toBeGreaterThan(0);
          expect([consoleErrors, [...hosts].filter(Boolean)]).toEqual([[], []]);

          // The policy must block the request, although the node would respond to it.
          const target = `http://127.0.0.1:${successor.apiPort}/livez`;
          const request = `fetch("${target}", { mode: "no-cors" })`;
          expect(await page.evaluate(`${request}.catch(() => "blocked")`)).toBe("blocked");
          await page.close();
        }
      });
    }),
  TEST_MS_MAX,
);

test(
  "contains no secret with a full quota, and works with authentication and no quorum",
  () =>
    withCluster(
      { size: 3, flags: ["--quota-bytes", "1MiB", "--cluster-token", "MARKER-cluster"] },
      async (cluster) => {
        await cluster.writable();
        const { leader, one, other } = await rolesOf(cluster);
        const endpoints = [`127.0.0.1:${leader.apiPort}`];
        const { administrator } = await createClient({ endpoints }).accounts.enable("admin");
        const token = administrator?.token ?? "";
        const client = createClient({ endpoints, token });
        await client.accounts.add({ name: "ann", password: "MARKER-password" });
        await client.lock("MARKER-lock", async () => {});
        let written = 0;
        await eventually("a full quota", EVENT_MS_MAX, () =>
          client.set(`MARKER-key/${written++}`, "MARKER-value".repeat(8_000)).then(
            () => null,
            ({ code }) => code === "out_of_space" || null,
          ),
        );
        const file = join(cluster.folder, "refused.html");
        expect((await balsa([leader], ["report", file, ...timeoutOption()])).err).toContain(
          "BALSA_TOKEN",
        );
        expect(await Bun.file(file).exists()).toBe(false);

        const write = async (...options: string[]) => {
          const args = ["report", "-", ...timeoutOption(), ...options];
          const { code, err, out } = await balsa([leader], args, undefined, { BALSA_TOKEN: token });
          expect(code, err).toBe(0);
          expect(out).not.toContain(token);
          return { ...parseReport(out), markers: new Set(out.match(/MARKER-\w+/g)) };
        };
        expect((await write("--keys")).markers).toEqual(new Set(["MARKER-key"]));
        await one.kill();
        other.signal("SIGSTOP");
        const { data, markers } = await write("--data", other.options.dataDirectory);
        expect(markers).toEqual(new Set());
        const node = ({ id }: NodeProcess) => data.nodes.find((each) => each.id === id);
        expect(node(leader)).toMatchObject({ responded: true, omissions: [] });
        expect(JSON.stringify(node(leader)?.why)).toContain("what holds the quota");
        expect(node(one)).toMatchObject({ responded: false, transitions: [] });
        expect(node(other)).toMatchObject({ responded: false, clock: null, omissions: [] });
        expect(node(other)?.transitions.length).toBeGreaterThan(0);
        await other.kill();
      },
    ),
  TEST_MS_MAX,
);

const wantsShots = requires(shotsDirectory !== undefined, "screenshots need BALSA_SCREENSHOTS=DIR");

test.skipIf(!hasBrowser || !wantsShots)(
  "captures the documentation's screenshot",
  () =>
    withCluster({ size: 3 }, async (cluster) => {
      await cluster.writable();
      await writeSome(cluster, 300);
      const { leader, one } = await rolesOf(cluster);
      await leader.kill();
      await cluster.writable();
      await writeSome(cluster, 300);
      const { url } = await report(cluster, [one], "--data", leader.options.dataDirectory);
      await withBrowser(async (browser) => {
        const { page } = await openPage(browser, url, { width: 1_100, height: 880 });
        await waitForElement(page, ".timeline .outage-band");
        await page.screenshot({ path: join(shotsDirectory ?? "", "report.png") });
      });
    }),
  TEST_MS_MAX,
);
