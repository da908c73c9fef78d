/** Runs the examples of the pages about the test kit, embedding and the drivers. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { KeyvBalsa } from "balsa/keyv";
import { startServer } from "balsa/server";
import { startBalsa } from "balsa/testing";
import { balsaDriver } from "balsa/unstorage";
import Keyv from "keyv";
import { createStorage } from "unstorage";
import { readPage } from "../support/markdown";

const examplesOf = (page: string) =>
  [...readPage(page).matchAll(/```ts\n(.*?)```/gs)].map(([, code]) => code);

/** Runs an example with `scope` in place of its imports, and returns what it has logged. */
async function run(code: string, scope: Record<string, unknown>): Promise<unknown[]> {
  const logged: unknown[] = [];
  const names = { ...scope, console: { log: (line: unknown) => logged.push(line) } };
  const body = `return (async () => {${code.replaceAll(/^import .*$/gm, "")}})();`;
  await new Function(...Object.keys(names), body)(...Object.values(names));
  return logged;
}

const pages = ["README.md", "docs/testing-applications.md"];
for (const code of pages.flatMap(examplesOf).filter((code) => code.includes("startBalsa"))) {
  // These examples declare tests.
  await run(code, { expect, startBalsa, test });
}

test("the embedding example counts its runs", async () => {
  const data = mkdtempSync(`${tmpdir()}/balsa-manual-`);
  const [code] = examplesOf("docs/embedding.md");
  const scope = { startServer: () => startServer({ data }) };
  try {
    expect([await run(code, scope), await run(code, scope)]).toEqual([[1], [2]]);
  } finally {
    rmSync(data, { recursive: true });
  }
});

test("the driver examples store their entries under the documented keys", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  for (const code of examplesOf("docs/drivers.md")) {
    const logged = await run(code, { balsaDriver, client, createStorage, Keyv, KeyvBalsa });
    expect(logged).toEqual([{ name: "Ann" }]);
  }
  const keys = await Array.fromAsync(client.list(), ({ key }) => key);
  expect(keys).toEqual(["keyv/users:1", "unstorage/users:1"]);
});
