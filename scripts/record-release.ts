/**
 * `bun scripts/record-release.ts <name> <checkout>` records what programs can rely on in a release,
 * for the tests in `test/released`. The checkout must have its dependencies installed, and the same
 * layout of `src` as this tree.
 *
 * - `<name>.program.txt` uses every export of the package. Every release keeps its file.
 * - `surface.txt` lists the routes, fields, commands, flags, codes, metrics and chart values. It
 *   replaces the list of the previous release, unless `--types-only` is given.
 */
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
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
await write(`${name}.program.txt`, lines);
console.log(`left out ${rejected.size} generated statements that the release itself rejects`);
if (values.verbose) for (const [line, error] of rejected) console.log(`${line}\n  ${error}`);
if (!values["types-only"]) {
  const facts = [...(await declaredFacts(root)), ...(await servedFacts(root))];
  await write("surface.txt", [...new Set(facts)].sort());
}
