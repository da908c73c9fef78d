/** When the flags and the backups of an empty node forbid founding a cluster. */
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readInvocation } from "../../src/program/config";
import { foundingRules, warnOfEarlierCluster } from "../../src/program/earlier-cluster";
import { FakeClock } from "../support/fake-clock";
import { recordingLogger } from "../support/recording-logger";

const folder = mkdtempSync(join(tmpdir(), "balsa-earlier-"));
afterAll(() => rmSync(folder, { recursive: true }));

const [FIRST, LAST] = ["a".repeat(16), "b".repeat(16)];
const store = join(folder, "store");
mkdirSync(store);
const [ofFirst, older, latest] = [FIRST, LAST, LAST].map((cluster, at) => {
  const name = `balsa-${cluster}-01-00000${at}-2020010${at + 1}T000000Z-r${at}-i${at}.backup`;
  writeFileSync(join(store, name), "");
  return join(store, name);
});

function nodeWith(...args: string[]) {
  const { config } = readInvocation([...args, "--name", "a"], {});
  const [clock, { logger, take }] = [new FakeClock(), recordingLogger()];
  const rules = foundingRules(config, { clock, environment: {}, logger });
  return { clock, take, objection: () => new Promise((done) => rules.findObjection(done)) };
}

test.each([
  ["no backups are configured", []],
  ["the directory does not exist", ["--backup-to", join(folder, "new")]],
  ["the latest backup is restored", ["--backup-to", store, "--restore", latest]],
  ["the location is restored", ["--backup-to", store, "--restore", store]],
  ["the last cluster is given up", ["--backup-to", store, "--new-cluster-after", LAST]],
  [
    "its full ID is listed",
    ["--backup-to", store, "--new-cluster-after", `${FIRST},${LAST}${FIRST}`],
  ],
])("a node may found a cluster if %s", async (_, args) => {
  expect(await nodeWith(...args).objection()).toBeNull();
});

test.each([
  ["no other flag", []],
  ["a --restore of an earlier cluster", ["--restore", ofFirst]],
  ["a --restore of an older backup", ["--restore", older]],
  ["a --restore of a missing file", ["--restore", join(folder, "gone")]],
  ["a --new-cluster-after of an earlier cluster", ["--new-cluster-after", FIRST]],
])("with backups and %s, a node waits and names the ways out", async (_, args) => {
  const objection = await nodeWith("--backup-to", store, ...args).objection();
  expect(objection).toContain(`a backup of cluster ${LAST} from 2020-01-03`);
  expect(objection).toContain(`--restore ${store},`);
  expect(objection).toEndWith(`--new-cluster-after ${LAST}`);
});

test("`balsa restore` of an older backup is obeyed with one warning", async () => {
  const { clock, objection, take } = nodeWith("restore", "--restore", older, "--backup-to", store);
  expect(await objection()).toBeNull();
  clock.advance(5000);
  expect(await objection()).toBeNull();
  expect(take()).toEqual([`warn: restoring ${older}, although the latest backup is ${latest}`]);
});

test("a location that cannot be listed is checked again every 5 s", async () => {
  const blocked = join(folder, "blocked");
  writeFileSync(blocked, "");
  const { clock, objection } = nodeWith("--backup-to", blocked);
  expect(await objection()).toContain("cannot be listed");
  rmSync(blocked);
  expect(await objection()).toContain("cannot be listed");
  clock.advance(5000);
  expect(await objection()).toBeNull();
});

test("a listing without a response is an objection after 10 s", async () => {
  const { clock, objection } = nodeWith("--backup-to", join(folder, "new"));
  const pending = objection();
  clock.advance(10_000);
  expect(await pending).toContain("no response");
});

test("a pinned node never founds a cluster", async () => {
  const { objection } = nodeWith("--cluster-id", FIRST + LAST, "--new-cluster-after", FIRST);
  expect(await objection()).toContain("remove --cluster-id");
});

test.each([
  [["--name", "a", "--cluster-id", FIRST], "is not the 32 hex digits"],
  [["--name", "a", "--new-cluster-after", "yes"], "is not the cluster ID"],
  [["--id", "1", "--cluster-id", FIRST + LAST], "--cluster-id needs --name or --peers"],
])("%p is rejected", (args, message) => {
  expect(() => readInvocation(args, {})).toThrow(message);
});

test("a founder with --id warns of backups, unless it restores the latest", async () => {
  const { logger, take } = recordingLogger();
  await warnOfEarlierCluster({ backups: { to: store }, restoreFile: latest }, {}, logger);
  expect(take()).toEqual([]);
  await warnOfEarlierCluster({ backups: { to: store }, restoreFile: null }, {}, logger);
  expect(take()).toEqual([expect.stringContaining(`restore ${latest}`)]);
});
