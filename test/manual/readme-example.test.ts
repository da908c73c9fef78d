/** Runs the client example of the README, whose watch never ends by itself. */
import { expect, spyOn, test } from "bun:test";
import { readPage } from "../support/markdown";
import { until } from "../support/until";
import { runCode, serveEachTest } from "./example-runner";

const served = serveEachTest();

test("the README example writes under a lock, and sees an instance come and go", async () => {
  const { client } = served;
  const [, code] = /```ts\nimport { createClient }.*?\n(.*?)```/s.exec(readPage("README.md"));
  using register = spyOn(client, "register");
  const logged: unknown[] = [];
  const stop = new Error("the example has printed enough");
  const log = (line: unknown) => {
    if (logged.push(line) === 3) throw stop;
  };
  const running = runCode(client, code, { console: { log } }).catch((error) => error);
  await until(() => logged.length === 2);
  await (await register.mock.results[0].value).end();
  expect(await running).toBe(stop);
  const [key] = register.mock.calls[0];
  expect(logged).toEqual([{ newCheckout: true }, `set ${key}`, `delete ${key}`]);
});
