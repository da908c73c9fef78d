/** Keeps a node that runs alone from starting empty beside data that it would not use. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { StartupError } from "../../model/errors";
import { decodeIdentityFile, IDENTITY_FILE } from "../../store/directory/identity";
import type { ReadableFiles } from "../../store/ports";
import { type Config, SINGLE_NODE_DATA } from "../config/config";
import { isBackupName } from "../recovery/latest-backup";

type Start = Pick<Config, "dataDirectory" | "founders" | "naming" | "restoreFile" | "settings">;

/** For a first start. Throws `bad_flag`. A node with peers may get its data from them. */
export function checkUnusedData(
  config: Start,
  files: Pick<ReadableFiles, "describe" | "list">,
): void {
  const { dataDirectory, founders, naming, restoreFile } = config;
  if ((naming?.peers ?? founders)?.length !== 1 || restoreFile !== null) return;
  const backup = files.list().toSorted().findLast(isBackupName);
  if (backup !== undefined) {
    const path = files.describe(backup);
    const advice = `start it with --restore ${path}, or move that file away to start empty`;
    throw new StartupError("bad_flag", `this node has a backup, but no data: ${advice}`);
  }
  const other = hasDefaultDirectory(config) ? findSingleNode(dirname(dataDirectory)) : undefined;
  if (other === undefined) return;
  throw new StartupError(
    "bad_flag",
    `${dataDirectory} is empty, but ${other} has the data of a single node: start with that ` +
      `node's flags and --data ${other} to use it, or add --data ./${dataDirectory} to start empty`,
  );
}

/** The default depends on `--name` and `--id`, so a change of these flags hides the data. */
const hasDefaultDirectory = ({ dataDirectory, settings }: Start): boolean =>
  dataDirectory === SINGLE_NODE_DATA ||
  settings.some(({ isDefault, name }) => name === "data" && isDefault);

const findSingleNode = (parent: string): string | undefined =>
  readdirSync(parent)
    .map((name) => join(parent, name))
    .find((directory) => existsSync(join(directory, IDENTITY_FILE)) && isSingleNode(directory));

/** A directory with any other name than its node's default was moved away on purpose. */
function isSingleNode(directory: string): boolean {
  if (directory === SINGLE_NODE_DATA) return true;
  const path = join(directory, IDENTITY_FILE);
  try {
    const [founder, ...others] = decodeIdentityFile(readFileSync(path), path).founders.voters;
    return others.length === 0 && basename(directory) === `${founder?.name ?? founder?.id}`;
  } catch {
    // Another node's unreadable directory is no reason to stop this one.
    return false;
  }
}
