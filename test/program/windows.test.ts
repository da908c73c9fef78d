/** On Windows, whatever needs a data directory stops before it creates a file. */
import { afterAll, afterEach, beforeEach, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DataDirectory } from "../../src/platform/files";
import { runDev } from "../../src/program/dev/dev-cluster";
import { startServer } from "../../src/program/embedded";
import { freeDevPort } from "../cluster/harness/ports";

const { platform } = process;
const root = mkdtempSync(join(tmpdir(), "balsa-windows-"));
const data = join(root, "data");

beforeEach(() => Object.defineProperty(process, "platform", { value: "win32" }));
afterEach(() => Object.defineProperty(process, "platform", { value: platform }));
afterAll(() => rmSync(root, { recursive: true }));

test.each([
  ["opening a data directory", async () => new DataDirectory(data)],
  ["startServer", () => startServer({ data })],
  ["balsa dev", () => runDev({ data, port: freeDevPort(), hasTls: false })],
])("%s names WSL", async (_, start) => {
  const error = { code: "data_unreadable", message: expect.stringContaining("WSL") };
  await expect(start()).rejects.toMatchObject(error);
  expect(readdirSync(root)).toEqual([]);
});
