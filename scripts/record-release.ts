/**
 * `bun scripts/record-release.ts <checkout>` writes `test/released/surface.txt`: the routes,
 * fields, commands, flags, codes, metrics and chart values that programs can rely on in a release.
 * The checkout must have its dependencies installed, and the same layout of `src` as this tree.
 */
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { declaredFacts } from "./released/declared-facts";
import { documentedFacts } from "./released/facts";
import { servedFacts } from "./released/served-facts";

const [checkout, ...rest] = process.argv.slice(2);
if (checkout === undefined || rest.length > 0) {
  console.error("usage: bun scripts/record-release.ts <checkout>");
  process.exit(2);
}

const root = resolve(checkout);
const manual = [...new Bun.Glob("docs/**/*.md").scanSync(root)]
  .filter((page) => !page.startsWith("docs/internals/"))
  .map((page) => readFileSync(join(root, page), "utf8"))
  .join("\n");
const facts = new Set([...(await declaredFacts(root)), ...(await servedFacts(root))]);
const lines = documentedFacts([...facts], manual).sort();
await Bun.write(join(import.meta.dir, "../test/released/surface.txt"), `${lines.join("\n")}\n`);
console.log(`test/released/surface.txt: ${lines.length} of ${facts.size} facts`);
