/** The ways to get a backup from the unpacked data of a release. */
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { runSalvage } from "../../src/program/recovery/run-salvage";

async function salvage(folder: string): Promise<string> {
  const directories = ["1", "2", "3"].map((id) => join(folder, "d", id));
  const { backup, ...found } = await runSalvage(directories, () => {});
  expect(found).toMatchObject({ damage: [], warnings: [], lostEntries: 0 });
  const file = join(folder, "salvaged.backup");
  writeFileSync(file, Buffer.concat([...backup]));
  return file;
}

export const BACKUPS = [
  ["the backup", async (folder: string) => join(folder, "backup.balsa")],
  ["a salvage of the directories", salvage],
] as const;
