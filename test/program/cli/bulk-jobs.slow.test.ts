/** How `import` and `rollback` write jobs. `jobs.slow.test.ts` runs them beside workers. */
import { describe, expect, test } from "bun:test";
import { TXN_BYTES_MAX } from "../../../src/model/limits";
import { checkRecords } from "../../../src/program/cli/export-import/check";
import { KeptValue } from "../../../src/program/cli/rollback/differences";
import { JobPlanner } from "../../../src/program/cli/rollback/jobs";
import { TestCli } from "./command-line";

const line = (key, value) => `${JSON.stringify({ key, value })}\n`;
const readyKey = (queue, id, position = id) =>
  `${queue}/ready/${`${position}`.padStart(24, "0")}/${id}`;
const job = (queue, id, { value = "value" as unknown, position = id } = {}) =>
  line(`${queue}/jobs/${id}`, value) + line(readyKey(queue, id, position), { attempts: 0 });
const jobs = (queue, count) => Array.from({ length: count }, (_, id) => job(queue, id)).join("");
const keysOf = (cli: TestCli, prefix = "") =>
  [...cli.node.items.keys()].filter((key) => key.startsWith(prefix));

test("a job is imported into a new cluster, and leaves no other key", async () => {
  const cli = new TestCli();
  const input = job("mail", 1);
  expect((await cli.run(["import"], { input })).out).toBe("imported 2 keys; revision 1\n");
  expect((await cli.run(["export"])).out).toBe(input);
});

describe("after an interrupted import", () => {
  const MAIL = jobs("mail", 40);
  const INPUT = MAIL + job("other", 50);

  /** Imports with an account that cannot write the last queue, and completes the jobs of `mail`. */
  async function interrupted(cli = new TestCli()) {
    const add = async (name, prefix) => {
      const { out } = await cli.json(["auth", "add", name, "--read", "", "--write", prefix]);
      return { BALSA_TOKEN: out.token };
    };
    const [limited, environment] = [await add("limited", "mail/"), await add("full", "")];
    await cli.run(["auth", "enable"]);
    const { err } = await cli.run(["import"], { input: INPUT, environment: limited });
    expect(err).toContain("after 80 of 82 keys, and can be repeated");
    const run = (args, input = "") => cli.run(args, { input, environment });
    const complete = async () => {
      for (const folder of ["jobs", "ready"]) await run(["delete", "--prefix", `mail/${folder}/`]);
    };
    return { cli, complete, run };
  }

  test.each([
    ["the same input", INPUT, 40, 0],
    ["an edited input", line("plain", 1) + INPUT.replaceAll('"value"}', '"edited"}'), 40, 0],
    ["a later export of the source", INPUT.replace(job("mail", 0), ""), 39, 1],
  ])("%s skips the completed jobs", async (_, input, skipped, markersLeft) => {
    const { cli, complete, run } = await interrupted();
    await complete();
    const result = JSON.parse((await run(["import", "--json"], input)).out);
    expect([result.skipped_already_imported, result.skipped_jobs]).toEqual([skipped, undefined]);
    const markers = Array(markersLeft).fill(expect.stringContaining("~imported"));
    expect([keysOf(cli, "mail/"), keysOf(cli, "other/").length]).toEqual([markers, 2]);
  });

  const FIRST = jobs("mail", 10);
  const REST = MAIL.slice(FIRST.length);

  test("each part of a split input skips its jobs, and the last leaves no marker", async () => {
    const { cli, complete, run } = await interrupted();
    await complete();
    expect((await run(["import"], FIRST)).out).toStartWith("imported 0 keys; skipped 10 jobs");
    expect((await run(["import"], REST)).out).toStartWith("imported 0 keys; skipped 30 jobs");
    expect(keysOf(cli, "mail/")).toEqual([]);
  });

  test.each([
    ["the whole input", MAIL, 40],
    ["a part of it", FIRST, 10],
  ])("%s explains its skips, and adds those jobs the next time", async (_, input, count) => {
    const { cli, complete, run } = await interrupted();
    await complete();
    expect((await run(["import"], input)).err).toMatch(/an interrupted import.*import once more/);
    expect((await run(["import"], input)).err).toBe("");
    expect(keysOf(cli, "mail/jobs/")).toHaveLength(count);
  });

  test("a job that is still waiting is overwritten", async () => {
    const { run } = await interrupted();
    await run(["import"], job("mail", 3, { value: "edited" }));
    expect((await run(["get", "mail/jobs/3"])).out).toBe("edited");
  });

  test("a later job with the same ID is imported, and the markers remain", async () => {
    const { complete, run } = await interrupted();
    await complete();
    const later = job("mail", 3, { position: 99 });
    expect((await run(["import"], later)).out).toStartWith("imported 2 keys; revision");
    expect((await run(["import"], MAIL)).out).toMatch(/^imported 0 keys; skipped 1 job .* 39 jobs/);
  });

  test("a queue that was deleted is imported in full", async () => {
    const { run } = await interrupted();
    await run(["delete", "--prefix", "mail/"]);
    expect((await run(["import"], INPUT)).out).toStartWith("imported 82 keys; revision");
  });

  test("exported markers are not imported", async () => {
    const { out: input } = await (await interrupted()).run(["export"]);
    expect(input).toContain("~imported");
    const target = new TestCli();
    await target.run(["import"], { input });
    expect(keysOf(target).length).toBe(80);
  });
});

test("import and rollback write a job with the largest value and the longest names", async () => {
  const cli = new TestCli();
  const [queue, id] = ["q".repeat(512), "i".repeat(256)];
  const input = job(queue, id, { value: "v".repeat(TXN_BYTES_MAX), position: 1 });
  expect((await cli.run(["import"], { input })).err).toBe("");
  await cli.run(["delete", "--prefix", "q"]);
  const span = ["--to-revision", "2", "--from-revision", "3"];
  expect((await cli.run(["rollback", "--all", ...span, "--yes"])).err).toBe("");
  expect((await cli.run(["export"])).out === input).toBe(true);
});

test("a rollback of states rewrites the values of their jobs exactly", async () => {
  const cli = new TestCli();
  const input = [
    '{"key":"mail/jobs/1","value":{"b":1.0,"2":-0}}\n',
    '{"key":"mail/jobs/2","value":"AP8=","encoding":"base64"}\n',
    ...[1, 2].map((id) => line(readyKey("mail", id), { attempts: 0 })),
  ].join("");
  await cli.run(["import"], { input });
  await cli.run(["delete", "--prefix", "mail/ready/"]);
  const args = ["rollback", "--prefix", "mail/", "--to-revision", "2", "--from-revision", "3"];
  expect((await cli.run(args)).out).toMatch(/update +mail\/jobs\/1 +\(unchanged\)/);
  expect((await cli.run([...args, "--yes"])).out).toContain("update: 2, create: 2");
  expect((await cli.run(["export"])).out).toBe(input);
});

describe("the values of jobs are not held", () => {
  const value = "v".repeat(10_000);

  test("beside the input of an import", async () => {
    const input = Buffer.from(job("mail", 1, { value }));
    const { queues } = await checkRecords({ wallMs: () => 0 }, input);
    expect(JSON.stringify(queues.get("mail")).length).toBeWithin(10, 200);
  });

  test("by a rollback, unless they have changed", () => {
    const version = (key, value) => ({ item: { key, value, mod_revision: 1 }, expiresAtMs: null });
    const [kept, state] = [
      version("mail/jobs/1", value),
      version(readyKey("mail", 1), { attempts: 0 }),
    ];
    const planner = new JobPlanner();
    planner.add({ key: kept.item.key, to: kept, from: kept, current: kept });
    planner.add({ key: state.item.key, to: state });
    const [differences] = planner.plan(0).jobs;
    expect(differences.map(({ wanted }) => wanted.value)).toEqual([
      new KeptValue(value.length),
      { attempts: 0 },
    ]);
  });
});
