/** Conflicts, drafts and the end of a session in the dashboard, in a real browser. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "../../../src/client";
import { credentialsOf } from "../../support/certificates";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { accessibilityViolations, hasBrowser, openPage, withBrowser } from "../harness/browser";
import { Cluster, withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { show, urlOf, waitForElement, waitForElements } from "./page-actions";

const button = (page, name) => page.getByRole("button", { name, exact: true });
const field = (page, name) => page.getByLabel(name, { exact: true });
const confirm = (page, name) => button(page.getByRole("dialog"), name).click();

const waitForValue = (page, text) =>
  eventually(`the value "${text}"`, EVENT_MS_MAX, async () =>
    (await field(page, "Value").inputValue()) === text ? true : null,
  );

async function signIn(page, credentials) {
  await page.getByLabel("Token, or name:password").fill(credentials);
  await button(page, "Sign in").click();
  await waitForElements(page, ".sign-in", 0);
}

/** The page's markup and the contents of its fields. */
const everythingIn = (page) =>
  page.evaluate(`location.href + document.documentElement.outerHTML +
    [...document.querySelectorAll("input, textarea")].map(({ value }) => value)`);

/** Tries to reload the page, and declines if the browser asks. */
async function asksBeforeReload(page) {
  const asked = page.waitForEvent("dialog", { timeout: EVENT_MS_MAX });
  await page.evaluate("setTimeout(() => location.reload())");
  const dialog = await asked;
  await dialog.dismiss();
  return dialog.type() === "beforeunload";
}

function testWithNode(title, run) {
  const scenario = async (cluster, browser) => {
    const node = await cluster.leader();
    const endpoints = [`127.0.0.1:${node.apiPort}`];
    const client = createClient({ endpoints });
    // Unlike a set, a transaction waits until the new cluster keeps history.
    await client.txn({ then: [{ set: "app/key", value: "stored", ttl: "1h" }] });
    const { page } = await openPage(browser, `${urlOf(node)}#keys/app%2Fkey`);
    await waitForValue(page, "stored");
    const enableAccounts = async () => {
      const token = (await client.accounts.enable()).administrator?.token;
      const { accounts } = createClient({ endpoints, token, tryTimeoutMs: EVENT_MS_MAX });
      for (const name of ["ann", "bob"]) {
        await accounts.add({ name, password: "a passphrase ", read: ["app/"], write: ["app/"] });
      }
      return accounts;
    };
    await run({ client, enableAccounts, node, page });
  };
  test.skipIf(!hasBrowser)(
    title,
    () =>
      withCluster({ size: 1 }, (cluster) => withBrowser((browser) => scenario(cluster, browser))),
    TEST_MS_MAX,
  );
}

testWithNode("a TTL conflicts with another write, and both are shown", async ({ client, page }) => {
  await field(page, "TTL").fill("10h");
  await client.set("app/key", "permanent");
  await waitForElement(page, ".key-conflict del >> text=permanent");
  expect(await page.locator(".key-conflict :is(del, ins)").allTextContents()).toEqual([
    "− Theirs: TTL none",
    "+ Mine: TTL 10h",
    "− permanent",
    "+ stored",
  ]);
  await button(page, "Set").click();
  await waitForElement(page, "text=This key has changed since it was read. Nothing was changed.");
  expect((await client.get("app/key")).expires_in_ms).toBeUndefined();
  expect(await accessibilityViolations(page)).toEqual([]);

  await button(page, "Use theirs").click();
  await waitForValue(page, "permanent");
  expect(await field(page, "TTL").inputValue()).toBe("");
  expect(await asksBeforeReload(page)).toBe(true);
  await button(page, "Restore").click();
  await button(page, "Keep mine").click();
  await button(page, "Set").click();
  await waitForElement(page, "text=Expires in 10 h");

  await button(page, "New key").click();
  await waitForElement(page, ".key-editor input:focus");
  await field(page, "Key").fill("app/key");
  await field(page, "Value").fill("new");
  await button(page, "Set").click();
  await waitForElement(page, "text=This key already exists.");
  await waitForElement(page, ".key-conflict del >> text=stored");
  await waitForValue(page, "new");
});

testWithNode("a deletion fails if its keys have changed", async ({ client, page }) => {
  await button(page, "Delete").click();
  await client.set("app/key", "newer");
  await waitForValue(page, "newer");
  await confirm(page, "Delete");
  await waitForElement(page, "text=This key has changed since it was read. Nothing was changed.");

  await client.set("app/other", 1);
  const changes = [
    [{ set: "app/key", value: "newest" }],
    [{ delete: "app/other" }, { set: "app/replacement", value: 1 }],
    [{ delete: "app/replacement" }],
  ];
  for (const then of changes) {
    await button(page, "Delete the folder app/").click();
    await waitForElement(page, "dialog >> text=This deletes 2 keys");
    await client.txn({ then });
    await confirm(page, "Delete folder");
    await waitForElement(page, ".key-side >> text=the folder has changed");
    await button(page.locator(".key-side"), "Dismiss").click();
  }
  expect((await client.get("app/key")).value).toBe("newest");
});

testWithNode("a reload and the history ask before a draft is lost", async ({ client, page }) => {
  await field(page, "Value").fill("typed");
  await show(page, "Cluster");
  expect(await asksBeforeReload(page)).toBe(true);
  await show(page, "Keys");
  await page.locator(".key-unsaved").getByText("app/key").click();
  await waitForValue(page, "typed");
  await page.getByRole("button", { name: /^Edit the value/ }).click();
  await confirm(page, "Replace");
  await waitForValue(page, "stored");
  await button(page, "Restore").click();
  await waitForValue(page, "typed");
  await button(page, "Set").click();
  await waitForElements(page, ".key-history li", 2);
  expect(await page.locator(".key-history").textContent()).not.toContain("compacted");

  await client.compact((await client.set("other", 1)).revision);
  page.on("dialog", () => expect.unreachable("a saved draft needs no question"));
  await page.reload();
  await waitForElement(page, "text=Older versions were compacted.");
  await client.delete("app/key");
  await client.compact((await client.set("other", 2)).revision);
  await page.reload();
  await waitForElement(page, "text=If this key had older versions, they were compacted.");
  await client.set("app/key", "again");
  await waitForElements(page, ".key-history li", 1);
  await waitForElement(page, "text=If this key had older versions, they were compacted.");
});

testWithNode("a draft stays with its account until a sign-out", async (setting) => {
  const { enableAccounts, page } = setting;
  await field(page, "Value").fill("without an account");
  const accounts = await enableAccounts();
  await signIn(page, "ann:a passphrase ");
  await waitForValue(page, "without an account");
  await field(page, "Value").fill("by ann");

  await accounts.setPassword("ann", "another passphrase");
  await signIn(page, "bob:a passphrase ");
  await waitForValue(page, "stored");
  expect(await everythingIn(page)).not.toContain("by ann");
  await accounts.setPassword("bob", "another passphrase");
  await signIn(page, "ann:another passphrase");
  await waitForValue(page, "by ann");

  await button(page, "Sign out").click();
  await confirm(page, "Discard and sign out");
  await signIn(page, "ann:another passphrase");
  await page.getByTitle("app/key", { exact: true }).click();
  await waitForValue(page, "stored");
  expect(await everythingIn(page)).not.toContain("by ann");
});

testWithNode("an account's form and a new token stay with their account", async (setting) => {
  const { enableAccounts, page } = setting;
  const accounts = await enableAccounts();
  const administer = { read: [], write: [], cluster: "administer" };
  for (const name of ["ann", "bob"]) await accounts.grant(name, administer);
  await signIn(page, "ann:a passphrase ");
  await show(page, "Accounts");
  await button(page, "New account").click();
  await field(page, "Name").fill("typed-name");
  expect(await asksBeforeReload(page)).toBe(true);
  await page.goBack();
  await waitForElements(page, "dialog", 0);
  await page.goForward();

  const [committed, left] = [Promise.withResolvers(), Promise.withResolvers()];
  const delayResponse = async (route) => {
    if (route.request().method() !== "POST") return route.continue();
    const response = await route.fetch();
    committed.resolve(await response.json());
    await left.promise;
    await route.fulfill({ response });
  };
  await page.route(/v1\/auth\/accounts/, delayResponse);
  await confirm(page, "Add");
  const { name, token } = await committed.promise;
  expect(name).toBe("typed-name");
  await waitForElements(page, ".dialog-buttons button", 1);
  await page.goBack();
  await waitForElements(page, "dialog", 0);
  left.resolve();
  await page.goForward();
  await waitForElement(page, ".new-token");
  expect(await asksBeforeReload(page)).toBe(true);

  await button(page, "Edit the rights of bob").click();
  await page.getByLabel("Read prefixes").fill("typed-prefix/");
  await accounts.setPassword("ann", "another passphrase");
  await signIn(page, "bob:a passphrase ");
  await waitForElement(page, ".accounts tbody tr");
  expect(await everythingIn(page)).not.toMatch(new RegExp(`typed-prefix|${token}`));
  await accounts.setPassword("bob", "another passphrase");
  await signIn(page, "ann:another passphrase");
  expect(await page.getByLabel("Read prefixes").inputValue()).toBe("typed-prefix/");
  expect(await page.locator(".new-token input").inputValue()).toBe(token);

  // Back restores the page after a later one has signed out.
  await page.evaluate('sessionStorage.clear(); dispatchEvent(new Event("pageshow"))');
  await waitForElement(page, ".sign-in");
  expect(await everythingIn(page)).not.toMatch(new RegExp(`typed-prefix|${token}`));
});

testWithNode("a withdrawn right and a sign-out clear the page", async (setting) => {
  const { enableAccounts, node, page } = setting;
  const accounts = await enableAccounts();
  await signIn(page, "ann:a passphrase ");
  await waitForElement(page, ".key-history li");
  await field(page, "Value").fill("stored, and edited");
  await accounts.grant("ann", { read: ["other/"], write: [], cluster: "none" });
  await waitForElement(page, "text=not allowed to read it");
  expect(await everythingIn(page)).not.toContain("stored");
  await accounts.grant("ann", { read: ["app/"], write: ["app/"], cluster: "none" });
  await waitForValue(page, "stored, and edited");
  await button(page, "Discard").click();
  await waitForElement(page, ".key-history li");

  const opened = page.waitForEvent("popup");
  await page.evaluate("void window.open(location.href)");
  const second = await opened;
  await waitForValue(second, "stored");

  await node.kill();
  await button(page, "Sign out").click();
  expect(await everythingIn(page)).not.toMatch(/stored|app(\/|%2F)key/);
  await waitForElement(page, "text=No node responds.");
  expect(await everythingIn(page)).not.toMatch(/stored|app(\/|%2F)key/);
  await waitForElement(second, ".sign-in");
  expect(await everythingIn(second)).not.toMatch(/stored|app(\/|%2F)key/);
  for (const tab of [page, second]) expect(await tab.evaluate("sessionStorage.length")).toBe(0);
});

test.skipIf(!hasBrowser)(
  "with TLS and accounts, a user signs in, edits a key and signs out",
  async () => {
    const { ca, cert, key } = credentialsOf({ hosts: ["127.0.0.1", "node-1", "node-2", "node-3"] });
    const files = { "tls-cert": cert, "tls-key": key, "peer-tls-ca": ca };
    const cluster = new Cluster({
      flags: (folder) => Object.keys(files).flatMap((flag) => [`--${flag}`, join(folder, flag)]),
    });
    for (const [flag, pem] of Object.entries(files)) writeFileSync(join(cluster.folder, flag), pem);
    try {
      cluster.start();
      const endpoints = cluster.nodes.map(({ apiPort }) => `https://127.0.0.1:${apiPort}`);
      const options = { ca, endpoints, timeoutMs: EVENT_MS_MAX, tryTimeoutMs: EVENT_MS_MAX };
      const anonymous = createClient(options);
      await eventually("a write", EVENT_MS_MAX, () =>
        anonymous.txn({ then: [{ set: "app/key", value: "stored" }] }).catch(() => null),
      );
      const token = (await anonymous.accounts.enable()).administrator?.token;
      const client = createClient({ ...options, token });
      const rights = { read: ["app/"], write: ["app/"] };
      await client.accounts.add({ name: "ann", password: "a passphrase", ...rights });
      await withBrowser(
        async (browser) => {
          const { page } = await openPage(browser, `${endpoints[0]}/`);
          await signIn(page, "ann:a passphrase");
          await waitForElements(page, '.node[data-presence="live"]', 3);
          await show(page, "Keys");
          await page.getByTitle("app/key", { exact: true }).click();
          await waitForValue(page, "stored");
          await field(page, "Value").fill("edited");
          await button(page, "Set").click();
          await waitForElement(page, "text=Saved on a majority");
          expect((await client.get("app/key"))?.value).toBe("edited");
          await button(page, "Sign out").click();
          expect(await everythingIn(page)).not.toMatch(/edited|app(\/|%2F)key/);
          await page.reload();
          await waitForElement(page, ".sign-in");
        },
        { trustedCertificate: cert },
      );
    } finally {
      await cluster.dispose();
    }
  },
  TEST_MS_MAX,
);
