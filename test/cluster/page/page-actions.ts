/** Page actions and waits shared by the dashboard tests. */
import type { Page } from "playwright-core";
import { EVENT_MS_MAX } from "../../support/timeouts";
import type { OpenPage } from "../harness/browser";
import type { Cluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import type { NodeProcess } from "../harness/node-process";

const PHONE_WIDTH_MAX = 640;

export const urlOf = (node: NodeProcess) => `http://127.0.0.1:${node.apiPort}/`;

/** Waits for an element that matches `selector`. Throws on timeout. */
export const waitForElement = (page: Page, selector: string, timeout = EVENT_MS_MAX) =>
  page.locator(selector).first().waitFor({ state: "attached", timeout });

/** Returns the leader and the two followers, sorted by ID. */
export async function rolesOf(cluster: Cluster) {
  const leader = await cluster.leader();
  const [one, other] = cluster.others(leader);
  if (!one || !other) throw new Error("expected three nodes");
  return { leader, one, other };
}

/** Writes three kinds of keys, so that the page has data and a request rate to show. */
export async function writeSome(cluster: Cluster, writes: number): Promise<void> {
  for (let at = 0; at < writes; at++) {
    const key = `${["user", "order", "cart"][at % 3]}/${at % 40}`;
    await cluster.withClient(cluster.inTurn(), (client) => client.set(key, { at, note: "hello" }));
  }
}

/** Opens another view by clicking its link. */
export const show = (
  page: Page,
  view: "Cluster" | "Keys" | "Coordination" | "Queues" | "Accounts" | "Usage" | "Statecharts",
) => page.getByRole("link", { name: view, exact: true }).click();

/** Waits until `count` elements match `selector`. */
export const waitForElements = (page: Page, selector: string, count: number) =>
  eventually(`${count} × ${selector}`, EVENT_MS_MAX, async () =>
    (await page.locator(selector).count()) === count ? true : null,
  );

/** Lets a signed-in page send its token to the other members, which have no TLS. */
export const confirmMembers = (page: Page) =>
  page.getByRole("button", { name: "Send my credentials there and connect" }).click();

/** Checks that every view has content, and ends on the cluster view. */
export async function expectEveryPanelFilled({ page }: OpenPage): Promise<void> {
  await show(page, "Statecharts");
  await waitForElement(page, '.machine[aria-pressed="true"] .machine-state');
  // A phone shows substates only in the full chart.
  if ((page.viewportSize()?.width ?? 0) <= PHONE_WIDTH_MAX)
    await page.getByLabel("Details").check();
  await waitForElement(page, '.state[data-lit="true"][data-state="leader.serving"]');
  await waitForElement(page, '.arrow[data-taken="true"]');
  await show(page, "Keys");
  await waitForElement(page, ".key-list li");
  await show(page, "Cluster");
  // Accept any diagnosis, because the node may report that the machine is busy.
  await waitForElement(page, '.why:not([data-condition="unknown"]) .why-says');
  await waitForElements(page, '.node[data-presence="live"]', 3);
  await waitForElement(page, '.node[data-lit="true"][data-role="leader"]');
  await waitForElement(page, ".link-flow");
  await waitForElement(page, '.band[data-role="leader"]');
  await waitForElement(page, ".timeline .mark-at");
  await waitForElement(page, ".transition-list li");
  await waitForElements(page, ".log-row .log-bar", 3);
  await waitForElement(page, ".entries tbody tr");
  await waitForElements(page, ".plot canvas", 2);
}

/** Sets a key through the page and reads it from `reader`. */
export async function setsKey(
  page: Page,
  { key, value }: { readonly key: string; readonly value: string },
  cluster: Cluster,
  reader: NodeProcess,
): Promise<void> {
  await show(page, "Keys");
  await page.getByRole("button", { name: "New key" }).click();
  // The form moves the focus after it has rendered, which would misdirect earlier input.
  await waitForElement(page, ".key-editor input:focus");
  await page.getByLabel("Key", { exact: true }).fill(key);
  await page.getByLabel("Value", { exact: true }).fill(value);
  await page.getByRole("button", { name: "Set", exact: true }).click();
  await eventually("the key on another node", EVENT_MS_MAX, async () => {
    const read = await cluster.withClient(reader, (client) => client.get(key));
    return read.ok && read.body.value === value ? true : null;
  });
}

/** Clicks a button twice before the request of the first click can finish. */
export async function clickTwice(page: Page, name: string): Promise<void> {
  const button = page.getByRole("button", { name, exact: true, disabled: false });
  await button.evaluate((element) => {
    element.click();
    element.click();
  });
}
