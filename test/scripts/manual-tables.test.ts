import { describe, expect, test } from "bun:test";
import { generateTables, readPages, tableNamesIn, withTables } from "../../scripts/manual-tables";
import { sentence, table } from "../../scripts/manual-tables/markdown";
import { readSource, root } from "../../scripts/manual-tables/source";

const tables = await generateTables();
const pages = [...readPages()];

describe("the manual", () => {
  test("has no stale table", () => {
    const stale = pages.filter(([, page]) => withTables(page, tables) !== page);
    expect(stale.map(([path]) => `${path} is stale: npm run generate`)).toEqual([]);
  });

  test("uses every table exactly once", () => {
    const used = pages.flatMap(([, page]) => tableNamesIn(page));
    const problems = [...tables.keys()].flatMap((name) => {
      const { length } = used.filter((one) => one === name);
      return length === 1 ? [] : [`${name} is used ${length} times: use it once, npm run generate`];
    });
    expect(problems).toEqual([]);
  });
});

describe("the generator", () => {
  const marked = (name, text) => `<!-- generated: ${name} -->\n${text}<!-- end of generated -->\n`;
  const known = new Map([["a", "$& new"]]);

  test("replaces only the text between the markers", () => {
    expect(withTables(`before\n${marked("a", "old\n")}between\n${marked("a", "")}`, known)).toBe(
      `before\n${marked("a", "\n$& new\n\n")}between\n${marked("a", "\n$& new\n\n")}`,
    );
  });

  test("rejects an unknown name and a missing end marker", () => {
    expect(() => withTables(marked("b", ""), known)).toThrow("there is no table b");
    for (const rest of ["text\n", `text\n${marked("a", "")}`]) {
      expect(() => withTables(`<!-- generated: a -->\n${rest}`, known)).toThrow("has no line");
    }
  });

  test("escapes cells and puts names in backticks", () => {
    expect(table(["a", "b"], ["Group", ["`<x> | y`", sentence("use --id if 1 < 2")]])).toBe(
      "| a | b |\n|---|---|\n| **Group** | |\n| `<x> \\| y` | Use `--id` if 1 &lt; 2. |",
    );
  });

  test("lists every metric that the source code names", () => {
    // The guide to operating a queue lists its gauges.
    const ofQueues = readPages().get("docs/applications/queues/operating.md");
    const listed = `${tables.get("metrics")}${tables.get("etcd-metrics")}${ofQueues}`;
    const names = [...new Bun.Glob("src/{actors,api,program}/**/*.ts").scanSync(root)]
      .map(readSource)
      .filter((text) => text.includes("base/metric"))
      .flatMap((text) => text.match(/(?<=")(?:balsa|etcd|grpc|process)_\w+(?=",)/g) ?? []);

    expect(names.length).toBeGreaterThan(50);
    expect(names.filter((name) => !listed.includes(`\`${name}`))).toEqual([]);
  });
});
