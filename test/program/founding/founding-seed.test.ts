import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { initialConfiguration } from "../../../src/model/types";
import { DataDirectory } from "../../../src/platform/files";
import { agreeOnSeed, drawSeed } from "../../../src/program/founding/founding-seed";
import { FOUNDING_SEED_MIN, writeIdentity } from "../../../src/store/directory/identity";

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "balsa-seed-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

const agree = () => agreeOnSeed([join(folder, "1"), join(folder, "2")], join(folder, "1/seed"));

test("founders agree on one seed until their directories are deleted", () => {
  const seed = agree();
  expect(seed).toBeGreaterThanOrEqual(FOUNDING_SEED_MIN);
  expect(agree()).toBe(seed);
  rmSync(join(folder, "1"), { recursive: true });
  expect(agree()).not.toBe(seed);
});

test.each(["", "torn", "\0\0\0"])("founders agree after a crash has left %j", (content) => {
  mkdirSync(join(folder, "1"));
  writeFileSync(join(folder, "1/seed"), content);
  expect(agree()).toBe(agree());
});

test.each([
  ["a seed", { restoredFrom: null, foundingSeed: drawSeed() }],
  ["no seed", { restoredFrom: null }],
  ["a restored backup", { restoredFrom: 7 }],
])("an empty founder follows one whose data has %s", (_, origin) => {
  agree();
  mkdirSync(join(folder, "2"));
  const ids = { nodeId: 2, clusterId: "c", diskId: "d", founders: initialConfiguration([]) };
  const directory = new DataDirectory(join(folder, "2"), () => {});
  writeIdentity(directory, { ...ids, ...origin, listen: null, configured: null });
  expect(agree()).toBe(origin.foundingSeed ?? null);
});
