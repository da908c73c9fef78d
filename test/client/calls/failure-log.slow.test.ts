/** Without `onEvent`, lasting failures of background work reach the console. */
import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { format } from "node:util";
import { startBalsa, type TestBalsa } from "../../../src/simulation/testing";

let balsa: TestBalsa;
let lines: string[];
let spy: ReturnType<typeof spyOn>;
beforeEach(async () => {
  balsa = await startBalsa();
  lines = [];
  spy = spyOn(console, "error").mockImplementation((...parts) => lines.push(format(...parts)));
});
afterEach(async () => {
  await balsa.close();
  spy.mockRestore();
});

/** Like many libraries, it quotes the value in its message. */
const schema = {
  "~standard": {
    validate: (value) =>
      typeof value === "number" ? { value } : { issues: [{ message: `received ${value}` }] },
  },
};
const fail = () => {
  throw Object.assign(new Error("a bug"), { headers: { authorization: "secret" } });
};
const firstLines = () => lines.map((line) => line.split("\n")[0]);

test("logs invalid keys, failing listeners and dead jobs, without values", async () => {
  const { client } = balsa;
  (await client.mirror("m/", { schema })).onChange(fail);
  await client.set("m/%s\n", "secret");
  await client.set("m/a", 1);
  await client.queue("q").work(fail, { maxAttempts: 2, backoffMs: 1 });
  await client.queue("q").add("secret", { id: "one" });
  await balsa.advance(1_000);
  await client.queue("typed", { schema }).work(() => {}, { maxAttempts: 1 });
  await client.queue("typed").add("secret", { id: "two" });
  await balsa.advance(1_000);
  expect(firstLines()).toEqual([
    'balsa: mirror "m/": the value of "m/%s\\n" does not fit the schema',
    'balsa: mirror "m/": a listener failed: "a bug"',
    'balsa: job "q": job "one" is dead: "a bug"',
    'balsa: job "typed": job "two" is dead: a value does not fit the schema',
  ]);
  expect(lines[1]).toContain("failure-log.slow.test.ts");
  expect(lines.join()).not.toContain("secret");
});

test("logs a job without a limit of attempts from its fifth failure on", async () => {
  const queue = balsa.client.queue("q");
  const run = ({ attempt, value }) => attempt <= value && fail();
  await queue.work(run, { maxAttempts: Number.POSITIVE_INFINITY, backoffMs: 1 });
  for (const failures of [4, 5]) await queue.add(failures, { id: `${failures}` });
  await balsa.advance(5_000);
  expect(firstLines()).toEqual(['balsa: job "q": job "5" keeps failing: "a bug"']);
});

test("logs a mirror, a worker and a registration whose rights are withdrawn", async () => {
  const { administrator } = await balsa.client.accounts.enable();
  const { accounts } = balsa.createClient({ token: administrator.token });
  const { token } = await accounts.add({ name: "app", read: [""], write: [""], cluster: "none" });
  const client = balsa.createClient({ token });
  await client.mirror("m/");
  await client.queue("q").work(() => {});
  await client.register("web/1", 1);
  await accounts.remove("app");
  await balsa.advance(30_000);
  const subjects = lines.map((line) => /^balsa: (.*): the cluster refuses/.exec(line)?.[1]);
  expect(subjects.sort()).toEqual(['mirror "m/"', 'registration "web/1"', 'worker "q"']);
  expect(lines.join()).not.toContain(token);
});

test("logs each kind once a minute for each name, and for at most five names", async () => {
  const { client } = balsa;
  for (let count = 0; count < 8; count++) await client.mirror(`m/${count}/`, { schema });
  for (const key of ["m/0/a", "m/0/b"]) await client.set(key, "text");
  await balsa.advance(1_000);
  expect(lines).toHaveLength(1);
  for (let count = 0; count < 8; count++) await client.set(`m/${count}/c`, "text");
  await balsa.advance(60_000);
  expect(lines).toHaveLength(5);
  await client.set("m/0/d", "text");
  await balsa.advance(1_000);
  expect(lines).toHaveLength(6);
});

test("logs nothing in an outage, or if the call or the client has onEvent", async () => {
  const events = [];
  const onEvent = (event) => event.type === "invalid" && events.push(event.key);
  await balsa.client.mirror("m/", { schema, onEvent });
  await balsa.createClient({ onEvent }).mirror("m/", { schema });
  await balsa.client.set("m/a", "text");
  await balsa.client.mirror("other/");
  await balsa.client.queue("q").work(() => {});
  await balsa.client.register("web/1", 1);
  balsa.disconnect();
  await balsa.advance(40_000);
  balsa.heal();
  await balsa.advance(20_000);
  expect([lines, events]).toEqual([[], ["a", "a"]]);
});
