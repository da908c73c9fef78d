/** Keeps a node that runs alone from starting empty beside data that it would not use. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { StartupError } from "../../model/errors";
import { IDENTITY_FILE } from "../../store/directory/identity";
import type { ReadableFiles } from "../../store/ports";
import { type Config, SINGLE_NODE_DATA } from "../config/config";

/** For a first start. Throws `bad_flag`. A node with peers may get its data from them. */
export function checkUnusedData(config: Config, files: ReadableFiles): void {
  const { dataDirectory, founders, naming, restoreFile, settings } = config;
  if ((naming?.peers ?? founders)?.length !== 1 || restoreFile !== null) return;
  const backup = files.list().find((name) => name.endsWith(".backup"));
  if (backup !== undefined) {
    const path = files.describe(backup);
    const advice = `start it with --restore ${path}, or move that file away to start empty`;
    throw new StartupError("bad_flag", `this node has a backup, but no data: ${advice}`);
  }
  const isDefault = settings.some(({ isDefault, name }) => name === "data" && isDefault);
  if (naming === null || !isDefault || !existsSync(join(SINGLE_NODE_DATA, IDENTITY_FILE))) return;
  throw new StartupError(
    "bad_flag",
    `${dataDirectory} is empty, but ${SINGLE_NODE_DATA} has the data of a node without --name: ` +
      `add --data ${SINGLE_NODE_DATA} to use it, or --data ${dataDirectory} to start empty`,
  );
}
