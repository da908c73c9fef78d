/** A single node does not start empty beside its data. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { initialConfiguration } from "../../../src/model/types";
import { DataDirectory } from "../../../src/platform/files";
import { readInvocation, withSingleNode } from "../../../src/program/config/config";
import { checkGrownSingleNode, checkUnusedData } from "../../../src/program/founding/unused-data";
import { writeIdentity } from "../../../src/store/directory/identity";

const original = process.cwd();
let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "balsa-unused-"));
  process.chdir(folder);
});
afterEach(() => {
  process.chdir(original);
  rmSync(folder, { recursive: true });
});

function firstStart(flags: string): void {
  const { config } = readInvocation(withSingleNode(flags.split(" ").filter(Boolean), {}), {});
  checkUnusedData(config, new DataDirectory(config.dataDirectory));
}

/** Creates the data directory of the first of these founders. */
function addNode(path: string, names: readonly (string | undefined)[]): void {
  const id = "a".repeat(32);
  const members = names.map((name, at) => ({ id: at + 1, peerAddress: `h:${at + 1}`, name }));
  const founders = initialConfiguration(members.map((one) => ({ ...one, diskId: null })));
  const unset = { restoredFrom: null, listen: null, configured: null };
  const identity = { nodeId: 1, clusterId: id, diskId: id, founders, ...unset };
  writeIdentity(new DataDirectory(path), identity);
}

test.each(["copy.backup", "copy.backup.gz"])("%s in the directory needs --restore", (name) => {
  firstStart("--data d");
  writeFileSync(join("d", name), "");
  expect(() => firstStart("--data d")).toThrow(new RegExp(`--restore \\S+/d/${name},`));
  expect(() => firstStart("--data d --name a")).toThrow("has a backup, but no data");
  firstStart(`--data d --restore d/${name}`);
  firstStart("--data d --name a --peers a=h:1,b=h:2");
});

test.each([
  ["--name is added", "data/single", undefined, "--name a", "data/a"],
  ["--id is added", "data/single", undefined, "--id 1 --cluster 1=h:1", "data/1"],
  ["--id is removed", "data/1", undefined, "", "data/single"],
  ["--name is removed", "data/a", "a", "", "data/single"],
  ["--name is changed", "data/a", "a", "--name b", "data/b"],
])("after %s, an empty start needs an explicit --data", (_, old, name, flags, own) => {
  addNode(old, [name]);
  expect(() => firstStart(flags)).toThrow(`${own} is empty, but ${old} has the data`);
  expect(() => firstStart(flags)).toThrow(`--data ./${own} to start empty`);
  firstStart(`${flags} --data ./${own}`);
});

test("a cluster's directory, and one that was moved away, stop no single node", () => {
  addNode("data/a", ["a", "b", "c"]);
  addNode("data/single.old", [undefined]);
  expect(() => firstStart("")).not.toThrow();
});

test("the parent of a node's directory is not mistaken for it", () => {
  addNode("data/single", [undefined]);
  expect(() => firstStart("--data data")).toThrow("data is empty, but data/single has the data");
});

test("a backup beside the default directory needs --restore", () => {
  firstStart("");
  writeFileSync("data/copy.backup", "");
  expect(() => firstStart("")).toThrow("--restore data/copy.backup,");
  firstStart("--data data/other");
});

test("a single node that is given peers does not found an empty cluster with them", () => {
  const start = (...flags: string[]) =>
    checkGrownSingleNode(readInvocation(["--name=a", "--peers=a=h:1,b=h:2", ...flags], {}).config);
  start();
  addNode("data/single", [undefined]);
  expect(start).toThrow("data/a is empty, but data/single has the data");
  start("--data=data/single");
  addNode("data/a", ["a", "b"]);
  start();
});
