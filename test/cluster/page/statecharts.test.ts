/** Tests that the dashboard's statecharts are readable, and that they zoom and pan. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { accessibilityViolations, hasBrowser, openPage, withBrowser } from "../harness/browser";
import { eventually } from "../harness/deadline";
import { NamedNodes } from "../harness/named-nodes";
import { waitForElement } from "./page-actions";

const LAPTOP = { width: 1366, height: 680 } as const;
const PHONE = { width: 390, height: 844 } as const;
const SMALL_PHONE = { width: 360, height: 680 } as const;
/** If set, a screenshot of every chart is saved to this directory. */
const shotsDirectory = process.env.BALSA_CHART_SCREENSHOTS;

/** Each machine with a state of its chart. */
const MACHINES = {
  enrollment: "member.active",
  replicator: "probe",
  "link to": "open",
  "link from": "open",
  compaction: "idle",
  raft: "leader.serving",
} as const;

async function boxOf(page: Page, selector: string) {
  const box = await page.locator(selector).last().boundingBox();
  if (box === null) throw new Error(`${selector} is not visible`);
  return { ...box, middleX: box.x + box.width / 2, middleY: box.y + box.height / 2 };
}

/** Waits until the last match of `selector` is inside the frame and on the screen. */
const waitUntilInView = (page: Page, selector = '.state[data-lit="true"] text') =>
  eventually(`${selector} to be in view`, EVENT_MS_MAX, async () => {
    const [{ height, width, x, y }, frame] = [
      await boxOf(page, selector),
      await boxOf(page, ".zoom-frame"),
    ];
    const bottom = Math.min(frame.y + frame.height, page.viewportSize()?.height ?? 0);
    const fitsAcross = x >= frame.x && x + width <= frame.x + frame.width;
    return (fitsAcross && y >= frame.y && y + height <= bottom) || null;
  });

/** Returns the size of the smallest label as rendered, in CSS pixels. */
const smallestLabel = (page: Page): Promise<number> =>
  page.evaluate(`Math.round(10 * Math.min(...[...document.querySelectorAll(".chart text")].map(
    (text) => parseFloat(getComputedStyle(text).fontSize) * text.getScreenCTM().a))) / 10`);

/** Returns the labels that overlap another label or leave the drawing. */
const misplacedLabels = (page: Page): Promise<readonly string[]> =>
  page.evaluate(`(() => {
    const chart = document.querySelector(".chart").getBoundingClientRect();
    const labels = [...document.querySelectorAll(".chart text")].map(
      (text) => ({ text: text.textContent, box: text.getBoundingClientRect() }));
    const overlap = (a, b) =>
      a !== b && a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
    return labels
      .filter(({ box }) => box.left < chart.left || box.right > chart.right ||
        labels.some((other) => overlap(box, other.box)))
      .map(({ text }) => text);
  })()`);

const expectScale = (page: Page, percent: number) =>
  waitForElement(page, `.zoom-scale >> text="${percent}%"`);

async function expectEveryChartReadable(page: Page, shotName: string): Promise<void> {
  for (const [machine, state] of Object.entries(MACHINES)) {
    const before = await page.locator(".chart").getAttribute("viewBox");
    await page.locator(".machine", { hasText: machine }).first().click();
    await waitForElement(page, `.chart:not([viewBox="${before}"]) .state[data-state="${state}"]`);
    await waitUntilInView(page);
    if (shotsDirectory !== undefined) {
      await page.screenshot({ path: join(shotsDirectory, `${shotName}-${machine}.png`) });
    }
    expect(await smallestLabel(page)).toBeGreaterThanOrEqual(12);
    expect(await misplacedLabels(page)).toEqual([]);
  }
  const width: number = await page.evaluate("document.documentElement.scrollWidth");
  expect(width).toBe(page.viewportSize()?.width ?? 0);
  expect(await accessibilityViolations(page)).toEqual([]);
}

async function expectRolesTogether(page: Page, shotName: string): Promise<void> {
  if (shotsDirectory !== undefined) {
    await page.screenshot({ path: join(shotsDirectory, `roles-${shotName}.png`) });
  }
  for (const role of ["follower", "preCandidate", "candidate", "leader"]) {
    await waitUntilInView(page, `.state[data-state="${role}"]`);
  }
  expect(await smallestLabel(page)).toBeGreaterThanOrEqual(12);
  expect(await misplacedLabels(page)).toEqual([]);
}

async function expectButtonsAndKeysZoom(page: Page): Promise<void> {
  for (let clicks = 0; clicks < 2; clicks++) await page.getByLabel("Zoom in").click();
  await expectScale(page, 156);
  expect(await smallestLabel(page)).toBeGreaterThan(18);
  await waitUntilInView(page);
  await page.getByLabel("Zoom out").click();
  await expectScale(page, 125);
  await page.getByRole("button", { name: "Fit" }).click();
  await waitUntilInView(page, ".chart");

  const frame = page.locator(".zoom-frame");
  await frame.press("0");
  await expectScale(page, 100);
  for (let presses = 0; presses < 6; presses++) await frame.press("+");
  await expectScale(page, 300);
  await waitUntilInView(page);
  await frame.press("-");
  await expectScale(page, 240);
}

/** Needs a chart that is larger than its frame. */
async function expectMousePansAndZooms(page: Page): Promise<void> {
  const { middleX: x, middleY: y } = await boxOf(page, ".zoom-frame");
  const before = await boxOf(page, ".chart");
  await page.mouse.move(x, y);
  await page.mouse.down();
  await page.mouse.move(x, y + 150);
  await page.mouse.up();
  await page.mouse.move(x, y);
  const dragged = await boxOf(page, ".chart");
  expect(dragged.y).toBeCloseTo(before.y + 150, -1);

  await page.keyboard.down("Control");
  await page.mouse.wheel(0, 100);
  await page.keyboard.up("Control");
  await expectScale(page, 187);
  const zoomed = await boxOf(page, ".chart");
  expect((y - zoomed.y) / zoomed.height).toBeCloseTo((y - dragged.y) / dragged.height, 2);

  await page.locator(".zoom-frame").press("ArrowUp");
  await eventually("the arrow key to pan", EVENT_MS_MAX, async () =>
    (await boxOf(page, ".chart")).y > zoomed.y ? true : null,
  );
}

async function expectPinchZooms(page: Page): Promise<void> {
  const { middleX: x, middleY: y } = await boxOf(page, ".zoom-frame");
  const session = await page.context().newCDPSession(page);
  await session.send("Emulation.setTouchEmulationEnabled", { enabled: true, maxTouchPoints: 2 });
  const touch = (type: "touchStart" | "touchMove", reach: number) =>
    session.send("Input.dispatchTouchEvent", {
      type,
      touchPoints: [-reach, reach].map((offset, id) => ({ id, x: x + offset, y })),
    });
  await touch("touchStart", 40);
  for (const reach of [60, 80]) await touch("touchMove", reach);
  await session.send("Input.dispatchTouchEvent", { type: "touchEnd", touchPoints: [] });
  await expectScale(page, 200);
  expect(await page.evaluate<number>("visualViewport.scale")).toBe(1);
}

test.skipIf(!hasBrowser)(
  "every statechart is readable on a desktop and a phone, zooms, pans and follows its state",
  () =>
    NamedNodes.run((nodes) =>
      withBrowser(async (browser) => {
        nodes.start("abc");
        await nodes.settled("abc");
        const url = `${nodes.urlOf("a")}/#statecharts`;
        const leading = '.state[data-lit="true"][data-state="leader.serving"]';

        const phone = await openPage(browser, url, { ...PHONE, colorScheme: "dark" });
        await waitForElement(phone.page, '.state[data-lit="true"][data-state="leader"]');
        for (const size of [SMALL_PHONE, PHONE]) {
          await phone.page.setViewportSize(size);
          await expectRolesTogether(phone.page, `phone-${size.width}`);
        }
        await phone.page.getByLabel("Details").check();
        await waitForElement(phone.page, leading);
        await expectEveryChartReadable(phone.page, "phone");
        await expectPinchZooms(phone.page);
        expect(phone.consoleErrors).toEqual([]);
        await phone.page.close();

        const { consoleErrors, page } = await openPage(browser, url, LAPTOP);
        await waitForElement(page, leading);
        await expectRolesTogether(page, "leader");
        await page.getByLabel("Details").check();
        await waitForElement(page, '.arrow:has-text("leader.serving → leader.transferring")');
        await expectEveryChartReadable(page, "desktop");
        await expectButtonsAndKeysZoom(page);
        await expectMousePansAndZooms(page);

        // The follower states are at the other end of the chart.
        const { leader } = await (await fetch(`${nodes.urlOf("a")}/cluster/status`)).json();
        const follower = nodes.urlOf("a").endsWith(leader.address) ? "Node b" : "Node a";
        await page.locator(".panel-chart .choice").getByText(follower).click();
        await waitForElement(page, '.state[data-lit="true"][data-state="follower"]');
        await waitUntilInView(page);
        await page.locator(".zoom-frame").press("0");
        await page.getByLabel("Details").uncheck();
        await expectRolesTogether(page, "follower");
        expect(consoleErrors).toEqual([]);
      }),
    ),
  TEST_MS_MAX,
);
