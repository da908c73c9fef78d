/** The flags for backups and upgrades, and the directory that holds backups. */
import { expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BackupDirectory } from "../../../src/platform/backup-directory";
import { readBackups, readS3Access } from "../../../src/program/config/backup-config";
import { deriveWriter } from "../../../src/program/recovery/backups";

const read = (flags: Record<string, string>) => readBackups(new Map(Object.entries(flags)));

test("reads a directory or a bucket, with defaults", () => {
  expect(read({})).toBeNull();
  expect(read({ "backup-to": "/b" })).toEqual({
    to: "/b",
    intervalMs: 3_600_000,
    keep: 24,
    keepDays: 14,
  });
  expect(read({ "backup-to": "s3://b/x/y", "backup-every": "5m", "backup-keep": "1" })).toEqual({
    to: { bucket: "b", path: "x/y" },
    intervalMs: 300_000,
    keep: 1,
    keepDays: 0,
  });
});

test.each([
  [{ "backup-every": "1h" }, "without --backup-to"],
  [{ "backup-to": "gs://bucket" }, "no other URL"],
  [{ "backup-to": "s3://user:secret@bucket" }, "no other URL"],
  [{ "backup-to": "s3:/bucket/path" }, "no other URL"],
  [{ "backup-to": "s3://bucket/a\\b" }, "backslash"],
  [{ "backup-to": "b", "backup-every": "999ms" }, "at least 1s"],
  [{ "backup-to": "b", "backup-every": "60" }, "add a unit"],
  [{ "backup-to": "b", "backup-keep": "0" }, "positive number"],
])("rejects %o", (flags, message) => {
  expect(() => read(flags)).toThrow(message);
});

test("prefers S3 variables to AWS ones, and checks them", () => {
  const keys = { S3_ACCESS_KEY_ID: "a", AWS_ACCESS_KEY_ID: "b", AWS_SECRET_ACCESS_KEY: "c" };
  expect(readS3Access({ ...keys, AWS_ENDPOINT_URL: "http://127.0.0.1:1" })).toEqual({
    accessKeyId: "a",
    secretAccessKey: "c",
    endpoint: "http://127.0.0.1:1",
  });
  expect(() => readS3Access({})).toThrow("S3_ACCESS_KEY_ID");
  expect(() => readS3Access({ ...keys, S3_ENDPOINT: "127.0.0.1:1" })).toThrow("not a URL");
});

test("a failed upload to a directory leaves no file", async () => {
  const folder = mkdtempSync(join(tmpdir(), "balsa-backups-"));
  async function* failing() {
    yield new Uint8Array(10);
    throw new Error("interrupted");
  }
  try {
    await expect(new BackupDirectory(folder).upload("a", failing())).rejects.toThrow("interrupted");
    expect(readdirSync(folder)).toEqual([]);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("the writer differs for a clone, but not for a new container or IP address", () => {
  const writer = (machine: string, dataDirectory = "/data", advertiseApi: string | null = null) =>
    deriveWriter({ advertiseApi, dataDirectory }, machine);
  const places = [writer("a"), writer("b"), writer("a", "/copy"), writer("a", "/data", "a.test:1")];
  expect(new Set(places).size).toBe(4);
  expect(writer("0123456789ab", "/data", "[fd00::1]:1")).toBe(writer("ba9876543210"));
});
