/** Runs the client example of the README, whose worker never ends by itself. */
import { expect, spyOn, test } from "bun:test";
import { readPage } from "../support/markdown";
import { until } from "../support/until";
import { runCode, serveEachTest } from "./example-runner";

const served = serveEachTest();

test("the README example writes under a lock, and runs a job", async () => {
  const { client } = served;
  const [, code] = /```ts\nimport { createClient }.*?\n(.*?)```/s.exec(readPage("README.md"));
  const mail = client.queue("mail");
  using _queue = spyOn(client, "queue").mockReturnValue(mail);
  using work = spyOn(mail, "work");
  const logged = [];
  await runCode(client, code, { console: { log: (line) => logged.push(line) } });
  await using _worker = await work.mock.results[0].value;
  await until(() => logged.length === 2);
  expect(logged).toEqual([{ newCheckout: true }, "sending to ann@example.com"]);
});
