/**
 * `bun scripts/record-release.ts <name> <checkout>` records what programs can rely on in a release,
 * for the tests in `test/released`. The checkout must have its dependencies installed, and the same
 * layout of `src` as this tree.
 *
 * - `<name>.program.txt` has the statements that earlier releases lack. Together with their files,
 *   it uses every export of the package.
 * - `surface.txt` lists the routes, fields, commands, flags, codes, metrics and chart values. It
 *   replaces the list of the previous release, unless `--types-only` is given.
 */
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { RELEASES, type Release, releasedStatements } from "../test/released/releases";
import { readEntries } from "./released/compiler";
import { declaredFacts } from "./released/declared-facts";
import { isInternalMember } from "./released/internal-types";
import { servedFacts } from "./released/served-facts";
import { generateProgram } from "./released/typed-program";

const { positionals, values } = parseArgs({
  options: { "types-only": { type: "boolean" }, verbose: { type: "boolean" } },
  allowPositionals: true,
});
const [name, checkout] = positionals;
if (name === undefined || checkout === undefined) {
  console.error(
    "usage: bun scripts/record-release.ts <name> <checkout> [--types-only] [--verbose]",
  );
  process.exit(2);
}

async function write(file: string, lines: readonly string[]): Promise<void> {
  await Bun.write(join(import.meta.dir, "../test/released", file), `${lines.join("\n")}\n`);
  console.log(`test/released/${file}: ${lines.length} lines`);
}

const root = resolve(checkout);
const { lines, rejected } = await generateProgram(readEntries(root), isInternalMember);
// A release that is recorded again is already in the list.
const position = RELEASES.indexOf(name as Release);
const earlier = position === -1 ? RELEASES : RELEASES.slice(0, position);
const added = new Set(lines).difference(new Set(releasedStatements(earlier)));
await write(`${name}.program.txt`, [...added]);
console.log(`left out ${rejected.size} generated statements that the release itself rejects`);
if (values.verbose) for (const [line, error] of rejected) console.log(`${line}\n  ${error}`);
if (!values["types-only"]) {
  const facts = [...(await declaredFacts(root)), ...(await servedFacts(root))];
  await write("surface.txt", [...new Set(facts)].sort());
}
