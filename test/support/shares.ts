/** Spreads a list of test cases over several files, because Bun runs a file on one worker. */
import { readdirSync } from "node:fs";
import { basename, dirname } from "node:path";

const withoutNumber = (name: string): string => name.replace(/-\d+\./, ".");

/**
 * Returns the cases of a file such as `seeds-2.slow.test.ts`. The files that differ from it only
 * in their number take the others, so adding or removing a file loses no case.
 */
export function shareOf<Case>(cases: readonly Case[], testFile: string): readonly Case[] {
  const name = basename(testFile);
  const files = readdirSync(dirname(testFile))
    .filter((other) => withoutNumber(other) === withoutNumber(name))
    .sort();
  return cases.filter((_, index) => files[index % files.length] === name);
}
