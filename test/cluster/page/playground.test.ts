/** The playground in Chromium. `PLAYGROUND_SCREENSHOTS=folder` saves a picture of every lesson. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { servePlayground } from "../../../src/program/pages/playground";
import { EXPERIMENTS, LESSONS, planOf } from "../../../src/ui/playground/lessons/index";
import { requires } from "../../support/requirements";
import { EVENTFUL_LINK, playLesson, playLink } from "../../ui/playground/playing";
import { accessibilityViolations, hasBrowser, openPage, withBrowser } from "../harness/browser";

const TIMEOUT_MS = 600_000;
const PHONE = { width: 360, height: 740 };
const MAIN = ".panel-guide .main";
const shotsDirectory = process.env.BALSA_SCREENSHOTS;
const wantsShots = requires(shotsDirectory !== undefined, "screenshots need BALSA_SCREENSHOTS=DIR");

let server = null;

/** Opens the playground, and checks afterwards that it logged no error and used no other host. */
const withPlayground = (options, scenario) => () =>
  withBrowser(async (browser) => {
    const { consoleErrors, hosts, page } = await openPage(browser, server.url, options);
    page.setDefaultTimeout(120_000);
    await page.waitForSelector(".ring");
    await scenario(page, browser);
    expect(consoleErrors).toEqual([]);
    expect([...hosts]).toEqual([new URL(server.url).host]);
  });

const button = (page, name) => page.getByRole("button", { name, exact: true });
const openLink = (page, fragment) => page.goto(`${server.url}#${fragment}`);
const traceHash = (page, hash) => page.waitForSelector(`.trace code:text-is("${hash}")`);

async function saveScreenshot(page, name) {
  const folder = process.env.PLAYGROUND_SCREENSHOTS;
  if (!folder) return;
  for (const colorScheme of ["dark", "light"]) {
    await page.emulateMedia({ colorScheme });
    const path = join(folder, `${name}-${colorScheme}.png`);
    await page.screenshot({ path, animations: "disabled" });
  }
}

/** Answers the prompts of the open lesson with `press`, and returns the same run from Bun. */
async function playToEnd(page, lesson, press) {
  const labels = [];
  const run = await playLesson(planOf(lesson), ({ prompt }) => labels.push(prompt.button));
  for (const label of labels) {
    await page.waitForSelector(`${MAIN}:text-is("${label}")`);
    await press();
  }
  const text = await page.textContent('.guide-text[data-phase="done"]');
  expect(text).toBe(run.conclusion.replaceAll("**", ""));
  return run;
}

/** Presses Tab until the element with this text or label has the focus. */
async function tabTo(page, name) {
  const focused = "document.activeElement.ariaLabel ?? document.activeElement.textContent";
  for (let presses = 0; (await page.evaluate(focused)) !== name; presses++) {
    if (presses > 80) throw new Error(`the keyboard does not reach "${name}"`);
    await page.keyboard.press("Tab");
  }
}

/** The CPU time of all of the browser's processes, in seconds. */
async function cpuSeconds(session) {
  const { processInfo } = await session.send("SystemInfo.getProcessInfo");
  return processInfo.reduce((sum, { cpuTime }) => sum + cpuTime, 0);
}

describe.skipIf(!hasBrowser)("the playground", () => {
  beforeAll(async () => {
    const probe = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response() });
    const { port } = probe;
    await probe.stop(true);
    server = await servePlayground(port);
  }, TIMEOUT_MS);
  afterAll(() => server.stop());

  const check = (name, options, scenario) =>
    test(name, withPlayground(options, scenario), TIMEOUT_MS);

  check("says that it is loading until its script has run", {}, async (page) => {
    const release = Promise.withResolvers();
    await page.route(/\.js$/, (route) => release.promise.then(() => route.continue()));
    await page.reload({ waitUntil: "commit" });
    await page.waitForSelector("text=Loading the playground");
    release.resolve();
    await page.waitForSelector(".ring");
    expect(await page.locator(".loading").count()).toBe(0);
  });

  check("plays every lesson and experiment to its end", {}, async (page) => {
    await page.getByText("Real time").click();
    for (const lesson of [...LESSONS, ...EXPERIMENTS]) {
      await page.getByRole("button", { name: lesson.title }).click();
      const { world } = await playToEnd(page, lesson, () => page.click(MAIN));
      expect(await page.locator(".violation").count()).toBe(lesson.breaks ? 1 : 0);
      if (lesson.breaks)
        expect(await page.textContent(".violation")).toContain(world.violation.detail);
      else await button(page, "Pause").click();
      await saveScreenshot(page, lesson.id);
    }
    expect(await accessibilityViolations(page)).toEqual([]);
    await button(page, "Repeat with the rule on").click();
    await page.waitForSelector('.panel-note:text("rule on")');
  });

  test.skipIf(!wantsShots)(
    "captures the documentation's screenshot",
    withPlayground({ width: 1360, height: 900 }, async (page) => {
      const lesson = LESSONS.find(({ id }) => id === "partition");
      await page.getByText("Real time").click();
      await page.getByRole("button", { name: lesson.title }).click();
      await playToEnd(page, lesson, async () => {
        if ((await page.textContent(MAIN)) === "Heal the network") {
          await page.mouse.move(0, 0);
          const path = join(shotsDirectory, "playground.png");
          await page.screenshot({ path, animations: "disabled" });
        }
        await page.click(MAIN);
      });
    }),
    TIMEOUT_MS,
  );

  check("has the trace hash of Bun, after a link, a rewind and live play", {}, async (page) => {
    await openLink(page, EVENTFUL_LINK);
    await traceHash(page, (await playLink(EVENTFUL_LINK)).world.trace.value);
    await page.getByLabel("Time", { exact: true }).fill("1300");
    const earlier = await playLink(EVENTFUL_LINK.replace(/at=\d+/, "at=1300000"));
    await traceHash(page, earlier.world.trace.value);

    await button(page, "Play").click();
    await button(page, "Write").click();
    await page.waitForSelector('.requests li:first-child:has-text("x=1"):has-text("saved")');
    await button(page, "Kill").click();
    await button(page, "Share this moment").click();
    await page.getByRole("button", { name: /Link copied|address bar/ }).waitFor();
    const fragment = await page.evaluate("location.hash.slice(1)");
    expect(fragment).toMatch(/\.kill\.\d&at=/);
    await traceHash(page, (await playLink(fragment)).world.trace.value);
  });

  check("works by keyboard, with reduced motion", { colorScheme: "dark" }, async (page) => {
    await page.emulateMedia({ reducedMotion: "reduce" });
    const enter = () => page.keyboard.press("Enter");
    const pressOn = (name) => tabTo(page, name).then(enter);
    await page.getByLabel("Real time").press("Space");
    await pressOn("Start the first lesson");
    await playToEnd(page, LESSONS[0], enter);
    await pressOn("Pause");
    await pressOn("Kill");
    await page.waitForSelector('.latest-text:text("loses power")');
    await pressOn("Step");
    await page.waitForSelector('.latest-text:not(:text("loses power"))');
    await page.keyboard.press("Shift+Tab");
    await page.keyboard.press("Shift+Tab");
    await enter();
    await page.waitForSelector('.latest-text:text("loses power")');
    await pressOn("Restart");
    await page.locator(".panel-chart").scrollIntoViewIfNeeded();
    await page.waitForSelector('.state[data-state="follower"][data-lit="true"]');
    expect(await accessibilityViolations(page)).toEqual([]);
  });

  check("fits a phone", PHONE, async (page) => {
    await page.getByText("Real time").click();
    const [, , partition] = LESSONS;
    await page.getByRole("button", { name: partition.title }).click();
    await playToEnd(page, partition, () => page.click(MAIN));
    await button(page, "Pause").click();
    await saveScreenshot(page, "phone");
    await page.locator(".panel-chart").scrollIntoViewIfNeeded();
    const chart = page.locator(".zoom-frame");
    await chart.scrollIntoViewIfNeeded();
    await saveScreenshot(page, "phone-chart");
    const hidden = await chart.evaluate((frame) => [
      frame.scrollWidth - frame.clientWidth,
      frame.scrollHeight - frame.clientHeight,
    ]);
    expect(hidden).toEqual([0, 0]);
    expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(PHONE.width);
    expect(await accessibilityViolations(page)).toEqual([]);
  });

  check("explains a bad link, and stays usable during a long replay", {}, async (page) => {
    for (const [fragment, message] of [
      [`do=${"0.heal,".repeat(100_000)}`, "longer than"],
      ["lesson=<img src=x>", "“<img src=x>” is not a lesson"],
      ["at=99999999999", "A time must be"],
      ["do=5.kill.4&at=9", "no node 4"],
      ["lesson=lock&at=900000", "stops before"],
    ]) {
      await openLink(page, fragment);
      await page.waitForSelector(`.notice:has-text("${message}")`);
    }
    await openLink(page, "nodes=5&at=300000000");
    await page.getByText("Replaying…").waitFor();
    await page.getByRole("button", { name: LESSONS[0].title }).click();
    await button(page, "Start the timers").waitFor();

    await openLink(page, "nodes=5&do=600000.write.1.x.1&at=300000000");
    await page.reload();
    await button(page, "Start a new cluster instead").click();
    await button(page, "Start the first lesson").waitFor();
  });

  check("prints its time to the first election and its CPU share", {}, async (page, browser) => {
    await page.reload();
    const seenMs = async (selector) => {
      const found = `document.querySelector('${selector}') && performance.now()`;
      return Math.round(await (await page.waitForFunction(found)).jsonValue());
    };
    const [beginsMs, endsMs] = [await seenMs(".message"), await seenMs('[data-title="leader"]')];
    console.log(`The first election is visible after ${beginsMs} ms (aim: 2000 ms).`);
    console.log(`At normal speed, it has a winner after ${endsMs} ms.`);

    await button(page, "New, 5 nodes").click();
    await page.getByText("Real time").click();
    await page.waitForSelector('.ring:has([data-id="5"]) [data-title="leader"]');
    await Bun.sleep(2000);
    const session = await browser.newBrowserCDPSession();
    const simulatedMs = async () => Number.parseInt(await page.textContent(".timeline-now"), 10);
    const sample = async () => [await cpuSeconds(session), await simulatedMs(), performance.now()];
    const before = await sample();
    await Bun.sleep(5000);
    const [cpu, virtualMs, realMs] = (await sample()).map((value, at) => value - before[at]);
    const [share, speed] = [(cpu * 1000) / realMs, virtualMs / realMs].map((x) => x.toFixed(2));
    console.log(`Five nodes at ${speed} of real speed use ${share} of a core (aim: under 0.5).`);
    expect(virtualMs).toBeGreaterThan(0);
  });
});
