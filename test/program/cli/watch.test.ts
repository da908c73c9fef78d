import { expect, test } from "bun:test";
import { streaming } from "../../client/scripted-stream";
import { TestCli } from "./command-line";

const sseEvent = (data) => `event: change\ndata: ${JSON.stringify(data)}\n\n`;
const facts = { create_revision: 1, mod_revision: 7, version: 1 };
const events = [
  { type: "set", key: "name", value: "balsa", ...facts },
  { type: "set", key: "/w==", key_encoding: "base64", value: "AQI=", encoding: "base64", ...facts },
  { type: "delete", key: "old", mod_revision: 7 },
];

/** Runs a streaming command and interrupts it when the expected output appears. */
async function follow(args) {
  const cli = new TestCli();
  const enough = new AbortController();
  cli.network.script("http://127.0.0.1:8081", "refused", streaming(1, [], "ends"), "refused");
  const stream = streaming(2, [sseEvent({ revision: 7, events })], "is silent");
  cli.network.script("http://127.0.0.1:8082", stream);
  const onWrite = () => enough.abort();
  const result = await cli.run(args, { signal: enough.signal, onWrite });
  return { ...result, lastRequest: cli.network.requests.at(-1) };
}

test("watch prints one line per change until Ctrl-C", async () => {
  const { lastRequest, code, out } = await follow([
    "watch",
    "name",
    "old",
    "--prefix",
    "a/",
    "--from",
    "3",
  ]);
  expect(lastRequest).toContain("/v1/watch?key=name&key=old&prefix=a%2F&from=3&");
  expect(code).toBe(0);
  expect(out).toBe('7  name  "balsa"\n7  base64:/w==  <2 bytes>\n7  old  (deleted)\n');
});

test("watch --json prints one line per revision in the API's format", async () => {
  const { out } = await follow(["watch", "--prefix", "", "--json"]);
  expect(JSON.parse(out)).toEqual({ revision: 7, events });
});

test("watch reports the start and end of an outage once", async () => {
  const cli = new TestCli();
  const { network } = cli;
  const enough = new AbortController();
  const stream = streaming(2, [sseEvent({ revision: 7, events })], "is silent");
  network.script("http://127.0.0.1:8081", streaming(1, [], "ends"), "refused");
  network.script("http://127.0.0.1:8082", ...Array(20).fill("refused"), stream);
  network.script("http://127.0.0.1:8083", "refused");
  const onWrite = () => enough.abort();
  const { err } = await cli.run(["watch", "name"], { signal: enough.signal, onWrite });
  expect(err.split("\n")).toEqual([
    "balsa: the stream ended; the watch resumes when a node responds",
    "balsa: the watch has resumed, and no change is missing",
  ]);
});

test("watch requires a key or a prefix", async () => {
  expect(await new TestCli().run(["watch"])).toMatchObject({
    code: 2,
    err: "balsa: specify a key or --prefix",
  });
});

test("watch --initial prints the current keys first", async () => {
  const cli = new TestCli();
  await cli.run(["set", "jobs/1", "new"]);
  const enough = new AbortController();
  const sseEvent = { signal: enough.signal, onWrite: () => enough.abort() };
  const { code, out } = await cli.run(["watch", "--prefix", "jobs/", "--initial"], sseEvent);
  expect([code, out]).toEqual([0, '1  jobs/1  "new"\n']);
  const args = ["watch", "a", "--initial", "--from", "1"];
  expect(await cli.run(args)).toMatchObject({
    code: 2,
    err: expect.stringContaining("--from"),
  });
});
