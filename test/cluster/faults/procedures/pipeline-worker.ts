/** Runs the manual's pipeline. The first attempt on the page "hang" never returns. */
import { createClient } from "../../../../src/client";
import { exampleOf } from "../../../support/markdown";

const client = createClient({ timeoutMs: 60_000, onEvent() {} });
const example = exampleOf("docs/applications/queues/pipelines.md", "pipeline")
  .replace(/^import .*$/gm, "")
  .replace("timeLimitMs: 60_000", "timeLimitMs: 5_000, ttlMs: 5_000, maxAttempts: 20");

const listPages = (document: string) => document.split(" ");
async function convertPage(input: string): Promise<string> {
  if (input === "hang" && (await client.increment("hangs")) === 1) await new Promise(() => {});
  await Bun.sleep(100);
  return `${input}:ts`;
}

const code = new Bun.Transpiler({ loader: "ts" }).transformSync(
  `async function run() {${example}}`,
);
const start = new Function("client", "listPages", "convertPage", `${code}return run();`);
await start(client, listPages, convertPage);
