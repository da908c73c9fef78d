/** Keeps a node from starting empty beside a single node's data or a backup. */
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
  const parents = hasDefaultDirectory(config) ? [dirname(dataDirectory)] : [];
  const backup = [
    ...parents.flatMap((parent) => readdirSync(parent).map((name) => join(parent, name))),
    ...files.list().map((name) => files.describe(name)),
  ]
    .toSorted()
    .findLast((path) => isBackupName(basename(path)));
  if (backup !== undefined) {
    const advice = `start it with --restore ${backup}, or move that file away to start empty`;
    throw new StartupError("bad_flag", `this node has a backup, but no data: ${advice}`);
  }
  const inner = findSingleNode(dataDirectory);
  if (inner !== undefined) throw hiddenData(dataDirectory, inner, "use another --data");
  const other = parents.map(findSingleNode)[0];
  if (other !== undefined) throw hiddenData(dataDirectory, other);
}

/**
 * For a named node with peers, before it helps to found a cluster: `--name` and `--peers` may have
 * been added to a single node in order to grow it. Throws `bad_flag`.
 */
export function checkGrownSingleNode(config: Start): void {
  const { dataDirectory, restoreFile } = config;
  const hasData = (directory: string): boolean => existsSync(join(directory, IDENTITY_FILE));
  if (restoreFile !== null || !hasDefaultDirectory(config) || hasData(dataDirectory)) return;
  if (hasData(SINGLE_NODE_DATA)) throw hiddenData(dataDirectory, SINGLE_NODE_DATA);
}

const hiddenData = (own: string, other: string, wayOut = `add --data ./${own}`): StartupError =>
  new StartupError(
    "bad_flag",
    `${own} is empty, but ${other} has the data of a single node: start with that node's flags ` +
      `and --data ${other} to use it, or ${wayOut} to start empty`,
  );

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
  if (basename(directory) === basename(SINGLE_NODE_DATA)) return true;
  const path = join(directory, IDENTITY_FILE);
  try {
    const [founder, ...others] = decodeIdentityFile(readFileSync(path), path).founders.voters;
    return others.length === 0 && basename(directory) === `${founder?.name ?? founder?.id}`;
  } catch {
    // Another node's unreadable directory is no reason to stop this one.
    return false;
  }
}
