/** The manual's recipe for schedules, in the test kit. */
import { afterEach, expect, spyOn, test } from "bun:test";
import { runSchedules, setSchedule } from "../../../examples/reports/schedules";
import { startBalsa, type TestBalsa } from "../../../src/simulation/testing";
import { readPage } from "../../support/markdown";

const MINUTE_MS = 60_000;
const MINUTELY = { version: 1, cron: "* * * * *", timezone: "UTC" };
/** The tests start half a minute after this time, and count minutes from it. */
const START_MS = Date.parse("2024-01-10T12:00Z");

let balsa: TestBalsa;
let runs: { dueAtMs: number; atMs: number }[];
let errors: ReturnType<typeof spyOn>;
afterEach(() => {
  errors.mockRestore();
  return balsa.close();
});

const now = () => balsa.now();
const advanceTo = (ms: number) => balsa.advance(ms - now());
const advancePast = (minute: number) => advanceTo(START_MS + (minute + 0.5) * MINUTE_MS);
const dueMinutes = () => runs.map(({ dueAtMs }) => (dueAtMs - START_MS) / MINUTE_MS);

async function begin(nodes = 1) {
  errors = spyOn(console, "error").mockImplementation(() => {});
  balsa = await startBalsa({ nodes });
  runs = [];
  await advancePast(0);
}

/** Starts a copy of an application, whose runs fail while `isFailing` returns true. */
async function startProcess(schedule = MINUTELY, { clock = now, isFailing = () => false } = {}) {
  const client = balsa.createClient();
  await setSchedule(client, "digests", schedule, clock);
  const scheduler = await runSchedules(client, clock);
  const worker = await client.queue("digests").work(({ value }) => {
    if (isFailing()) throw new Error("the mail server is down");
    runs.push({ ...value, atMs: now() });
  });
  return { client, close: () => Promise.all([scheduler.close(), worker.close()]) };
}

test("the manual links to the code that these tests run, and its usage works", async () => {
  await begin();
  const page = readPage("docs/applications/queues/schedules.md");
  expect(page).toContain("(../../../examples/reports/schedules.ts)");

  const [, usage] = /\/\/ example: schedule\nimport .*?\n(.*?)```/s.exec(page);
  const sent = [];
  const scope = {
    client: balsa.client,
    runSchedules: (client) => runSchedules(client, now),
    sendMail: (to) => sent.push(to),
    setSchedule: (...args) => setSchedule(...args, now),
  };
  const code = new Bun.Transpiler({ loader: "ts" }).transformSync(`async function f(){${usage}}`);
  await advanceTo(Date.parse("2024-01-11T08:59:50+01:00"));
  await new Function(...Object.keys(scope), `${code}return f();`)(...Object.values(scope));
  expect(sent).toEqual([]);
  await balsa.advance(11_000);
  expect(sent).toEqual(["team@example.com"]);
});

test.each([
  ["keeps its local time in spring", "0 9 * * *", ["03-30T08:00", "03-31T07:00", "04-01T07:00"]],
  ["keeps its local time in fall", "0 9 * * *", ["10-26T07:00", "10-27T08:00", "10-28T08:00"]],
  [
    "runs a skipped time at the change",
    "30 2 * * *",
    ["03-30T01:30", "03-31T01:00", "04-01T00:30"],
  ],
  ["runs a repeated time once", "30 2 * * *", ["10-26T00:30", "10-27T00:30", "10-28T01:30"]],
  ["runs a skipped time of a list", "30 2,14 * * *", ["03-30T13:30", "03-31T01:00", "03-31T12:30"]],
  ["runs a repeated time of a list once", "30 2,14 * * *", ["10-27T00:30", "10-27T13:30"]],
  ["runs in both repeated hours", "0 * * * *", ["10-27T00:00", "10-27T01:00", "10-27T02:00"]],
])("across daylight saving time, a schedule %s", async (_, cron, times) => {
  await begin();
  const dueTimes = times.map((time) => Date.parse(`2024-${time}Z`));
  // The kit skips the time between the runs only while no worker is open.
  for (const dueAtMs of dueTimes) {
    await advanceTo(dueAtMs - 5_000);
    const process = await startProcess({ version: 1, cron, timezone: "Europe/Berlin" });
    await balsa.advance(10_000);
    await process.close();
  }
  expect(runs.map(({ dueAtMs }) => dueAtMs)).toEqual(dueTimes);
  for (const { atMs, dueAtMs } of runs) expect(atMs - dueAtMs).toBeWithin(-1, 1_000);
});

test("services in two namespaces keep schedules of the same name apart", async () => {
  await begin();
  const services = ["billing/", "shop/"].map((prefix) => balsa.client.namespace(prefix));
  for (const [at, service] of services.entries()) {
    await setSchedule(service, "digests", { ...MINUTELY, cron: `*/${at + 1} * * * *` }, now);
    await runSchedules(service, now);
  }
  await advancePast(2);
  const counts = await Promise.all(services.map((service) => service.queue("digests").counts()));
  expect(counts.map(({ ready }) => ready)).toEqual([2, 1]);
});

test("processes that start at once add one job for each due time", async () => {
  await begin();
  await Promise.all(Array.from({ length: 8 }, () => startProcess()));
  await advancePast(3);
  expect(dueMinutes()).toEqual([1, 2, 3]);
  expect(await balsa.client.queue("ticks").counts()).toMatchObject({ delayed: 1, dead: 0 });
}, 120_000);

test("each of 80 processes that set a schedule at once needs at most two attempts", async () => {
  await begin();
  const clients = Array.from({ length: 80 }, () => balsa.createClient());
  for (const client of clients) {
    const transact = client.transact.bind(client);
    client.transact = (work) => transact(work, { maxAttempts: 2 });
  }
  for (const version of [1, 1, 2]) {
    const schedule = { ...MINUTELY, version };
    await Promise.all(clients.map((client) => setSchedule(client, "digests", schedule, now)));
    expect((await balsa.client.get("schedules/digests")).version).toBe(version);
  }
}, 120_000);

test("a failover and a crash during a tick neither lose nor repeat a run", async () => {
  await begin(3);
  const processes = await Promise.all([startProcess(), startProcess(), startProcess()]);
  const offsetsMs = [-1, 2, 4, 7, 12];
  for (const [at, offsetMs] of offsetsMs.entries()) {
    await advanceTo(START_MS + (at + 1) * MINUTE_MS + offsetMs);
    if (at === 1 || at === 2) balsa.crash(processes[at].client);
    await balsa.killLeader();
    await balsa.advance(5_000);
    balsa.restart();
  }
  await advancePast(6);
  expect(dueMinutes()).toEqual([1, 2, 3, 4, 5, 6]);
}, 120_000);

test("the series survives an hour in which first the runs fail, and then the ticks", async () => {
  await begin();
  const isBetween = (from: number, to: number) =>
    now() > START_MS + from * MINUTE_MS && now() < START_MS + to * MINUTE_MS;
  const schedule = { ...MINUTELY, cron: "*/10 * * * *" };
  const { client } = await startProcess(schedule, { isFailing: () => isBetween(0, 35) });
  const transact = client.transact.bind(client);
  client.transact = (...args) =>
    isBetween(35, 65) ? Promise.reject(new Error("unavailable")) : transact(...args);
  await advancePast(70);
  expect(await balsa.client.queue("digests").counts()).toMatchObject({ dead: 3 });
  expect(errors.mock.calls.length).toBeGreaterThan(100);
  expect(dueMinutes()).toEqual([40, 70]);
}, 120_000);

test("one job catches up after an hour without a cluster", async () => {
  await begin();
  await startProcess();
  await advancePast(1);
  balsa.kill(1);
  await advancePast(61);
  balsa.restart();
  await advancePast(63);
  expect(dueMinutes()).toEqual([1, 2, 62, 63]);
}, 120_000);

test.each([1, 2])("one job catches up after downtime, with version %d", async (version) => {
  await begin();
  await (await startProcess()).close();
  await advancePast(10_000);
  await Promise.all([1, 2].map(() => startProcess({ ...MINUTELY, version })));
  await advancePast(10_002);
  expect(dueMinutes()).toEqual([1, 10_001, 10_002]);
});

test("deployments change, stop and resume a schedule while old processes restart", async () => {
  await begin();
  await startProcess();
  await advancePast(1);
  const changed = await startProcess({ ...MINUTELY, version: 2, cron: "*/2 * * * *" });
  await startProcess();
  await advancePast(2);
  // Only old processes are left to follow the new schedule.
  await changed.close();
  await advancePast(4);
  await startProcess({ ...MINUTELY, version: 3, cron: null });
  await startProcess();
  await advancePast(7);
  expect(await balsa.client.count("ticks/jobs/")).toBe(0);
  await startProcess({ ...MINUTELY, version: 4 });
  await advancePast(8);
  expect(dueMinutes()).toEqual([1, 2, 4, 8]);
}, 120_000);

test("a deployment with a slow clock does not repeat a due time", async () => {
  await begin();
  await startProcess();
  await advancePast(1);
  await setSchedule(balsa.client, "digests", { ...MINUTELY, version: 2 }, () => now() - 40_000);
  await advancePast(3);
  expect(dueMinutes()).toEqual([1, 2, 3]);
});

test("startup restores a deleted tick", async () => {
  await begin();
  await (await startProcess()).close();
  await balsa.client.deletePrefix("ticks/");
  await startProcess();
  await advancePast(2);
  expect(dueMinutes()).toEqual([1, 2]);
});

test.each([
  [{ cron: "0 * * * *" }, "raise its version"],
  [{ version: 2, cron: "daily" }, "CronPattern"],
  [{ version: 2, cron: "0 0 30 2 *" }, "never due"],
  [{ version: 2, timezone: "Europe/Bern" }, "timezone"],
])("the change %j throws, and the schedule continues", async (change, message) => {
  await begin();
  await startProcess();
  const error = await startProcess({ ...MINUTELY, ...change }).catch((error) => error);
  expect(error.message).toContain(message);
  await advancePast(1);
  expect(dueMinutes()).toEqual([1]);
});
