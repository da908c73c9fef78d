/** Reports the space of the files that this node no longer uses, but has not deleted. */

import { formatBytes, formatCount, formatList } from "../base/wording";
import { isSetAside } from "../store/directory/set-aside";
import type { ReadableFiles } from "../store/ports";
import { DAMAGED_SUFFIX } from "../store/snapshots/snapshot-file";
import type { HealthCheck } from "./why/evidence";

/** Reads the directory at each call, because an operator can delete the files at any time. */
export function explainSetAside(files: ReadableFiles | null): readonly HealthCheck[] {
  if (files === null) return [];
  const names = orElse([], () => files.list()).filter(
    (name) => isSetAside(name) || name.endsWith(DAMAGED_SUFFIX),
  );
  if (names.length === 0) return [];
  const bytes = names.reduce((sum, name) => sum + orElse(0, () => sizeOf(files, name)), 0);
  const patterns = formatList([...new Set(names.map(patternOf))]);
  const says =
    `${formatBytes(bytes)} in ${formatCount(names.length, "file is", "files are")} set aside ` +
    `(${patterns}): after a recovery or a rollback of disks, save their writes with ` +
    "`balsa salvage`; otherwise you can delete them";
  return [{ about: "set-aside", ok: true, says, numbers: { files: names.length, bytes } }];
}

const patternOf = (name: string): string =>
  isSetAside(name) ? `${name.slice(0, name.indexOf("-"))}-*` : `*${DAMAGED_SUFFIX}`;

function sizeOf(files: ReadableFiles, name: string): number {
  const file = files.open(name, { create: false });
  try {
    return file.size();
  } finally {
    file.close();
  }
}

/** Diagnostics must work on a failing disk. */
function orElse<Result>(fallback: Result, read: () => Result): Result {
  try {
    return read();
  } catch {
    return fallback;
  }
}
