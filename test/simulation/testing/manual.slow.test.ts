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
import { readPage } from "../../support/markdown";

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

for (const [at, code] of examplesOf("docs/applications/testing-applications.md").entries()) {
  const declaresTests = code.includes('from "vitest"');
  if (declaresTests) await run(code, { expect, startBalsa, test });
  else {
    test(`example ${at + 1} of the test kit's page passes`, async () => {
      await using balsa = await startBalsa();
      await run(code, { balsa, expect, startBalsa });
    });
  }
}

test("the embedding example serves until SIGTERM, and keeps its data", async () => {
  const data = mkdtempSync(`${tmpdir()}/balsa-manual-`);
  const [code] = examplesOf("docs/applications/embedding.md");
  const visit = async () => {
    let url = "";
    let stop = async () => {};
    const serve = ({ fetch }: { fetch(): Promise<Response> }) => {
      const server = Bun.serve({ fetch, hostname: "127.0.0.1", port: 0 });
      url = server.url.href;
      return server;
    };
    const process = { once: (_: string, listener: typeof stop) => (stop = listener) };
    await run(code, {
      Bun: { serve },
      process,
      startServer: () => startServer({ data, log() {} }),
    });
    return fetch(url)
      .then((response) => response.text())
      .finally(stop);
  };
  try {
    expect([await visit(), await visit()]).toEqual(["Visit 1", "Visit 2"]);
  } finally {
    rmSync(data, { recursive: true });
  }
});

test("the driver examples store their entries under the documented keys", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  for (const code of examplesOf("docs/applications/drivers.md")) {
    const logged = await run(code, { balsaDriver, client, createStorage, Keyv, KeyvBalsa });
    expect(logged).toEqual([{ name: "Ann" }]);
  }
  const keys = await Array.fromAsync(client.list(), ({ key }) => key);
  expect(keys).toEqual(["keyv/users::1", "unstorage/users:1"]);
});
