/** The daily jobs with the keyboard alone, in a real browser with TLS and accounts. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "../../../src/client";
import { credentialsOf } from "../../support/certificates";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { hasBrowser, openPage, withBrowser } from "../harness/browser";
import { Cluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { waitForElement } from "./page-actions";

const TABS_MAX = 80;

function keyboardOf(page) {
  const tabTo = async (target) => {
    await target.waitFor({ timeout: EVENT_MS_MAX });
    for (let tabs = 0; tabs < TABS_MAX; tabs++) {
      if (await target.evaluate((element) => element === document.activeElement)) return;
      await page.keyboard.press("Tab");
    }
    throw new Error(`the Tab key does not reach ${target}`);
  };
  const activate = async (target) => {
    await tabTo(target);
    await page.keyboard.press("Enter");
  };
  const role = (kind, name, within = page) => within.getByRole(kind, { name, exact: true });
  return {
    follow: (name) => activate(role("link", name)),
    press: (name) => activate(role("button", name)),
    confirm: (name) => activate(role("button", name, page.getByRole("dialog").last())),
    async type(label, text) {
      await tabTo(page.getByLabel(label, { exact: true }));
      await page.keyboard.press("ControlOrMeta+A");
      await page.keyboard.type(text);
    },
    focused: () => page.evaluate("document.activeElement.textContent.slice(0, 20)"),
    see: (text) => waitForElement(page, `text=${text}`),
  };
}

async function editKeys({ confirm, focused, follow, press, see, type }, client) {
  await follow("Keys");
  await type("Search", "mode ");
  await follow(/app\/mode/);
  await see("Revision");
  await type("Value", "edited");
  await press("Set");
  await see("Saved on a majority");
  expect(await focused()).toBe("Set");
  expect((await client.get("app/mode")).value).toBe("edited");
  await press("Delete");
  await confirm("Delete");
  await see("Deleted app/mode");
}

async function manageQueue({ confirm, follow, press, see, type }, queue) {
  await follow("Queues");
  await type("Queue name", "MAIL");
  await follow("app/mail");
  await press("Pause");
  await confirm("Pause queue");
  await see("This queue is paused.");
  await type("Job ID", " later");
  await press("Find");
  await confirm("Promote job later");
  await confirm("Promote job");
  await see("Promoted job later");
  await confirm("Close");
  expect(await queue.status()).toMatchObject({ isPaused: true, counts: { ready: 1 } });
}

async function releaseLock({ confirm, follow, press, see, type }, client) {
  await follow("Coordination");
  await type("Lock name", "deploy");
  await press("Revoke the lease that holds app/Deploy");
  await see("It holds the lock");
  await confirm("Revoke");
  await eventually("a free lock", EVENT_MS_MAX, async () =>
    (await client.lockQueue("app/Deploy")).holder === null ? true : null,
  );
}

test.skipIf(!hasBrowser)(
  "keys, queues and locks can be managed with the keyboard",
  async () => {
    const { ca, cert, key } = credentialsOf({ hosts: ["127.0.0.1", "node-1"] });
    const files = { "tls-cert": cert, "tls-key": key, "peer-tls-ca": ca };
    const flags = (folder) => Object.keys(files).flatMap((one) => [`--${one}`, join(folder, one)]);
    const cluster = new Cluster({ size: 1, flags });
    for (const [flag, pem] of Object.entries(files)) writeFileSync(join(cluster.folder, flag), pem);
    try {
      cluster.start();
      const url = `https://127.0.0.1:${cluster.node(1).apiPort}`;
      const options = { ca, endpoints: [url], timeoutMs: EVENT_MS_MAX };
      const anonymous = createClient(options);
      await anonymous.txn({ then: [{ set: "app/mode", value: "stored" }] });
      const { token } = (await anonymous.accounts.enable()).administrator;
      const client = createClient({ ...options, token });
      const rights = { read: ["app/"], write: ["app/"], cluster: "operate" };
      await client.accounts.add({ name: "ann", password: "a passphrase", ...rights });
      await client.queue("app/mail").add(1, { id: "later", delayMs: 3_600_000 });
      const headers = { authorization: `Bearer ${token}` };
      const body = JSON.stringify({ ttl: "1h" });
      await fetch(`${url}/v1/locks/app/Deploy`, { method: "POST", headers, body, tls: { ca } });
      const scenario = async (browser) => {
        const { page } = await openPage(browser, url);
        const keyboard = keyboardOf(page);
        await keyboard.type("Token, or name:password", "ann:a passphrase");
        await keyboard.press("Sign in");
        await editKeys(keyboard, client);
        await manageQueue(keyboard, client.queue("app/mail"));
        await releaseLock(keyboard, client);
      };
      await withBrowser(scenario, { trustedCertificate: cert });
    } finally {
      await cluster.dispose();
    }
  },
  TEST_MS_MAX,
);
