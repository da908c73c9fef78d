/** Checks the manual's links, commands and tables against the project. */
import { describe, expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { FLAGS } from "../src/program/config/config";
import { testApi } from "./api/rest/test-api";
import { projectRoot } from "./architecture/source";
import { anchorsIn, linkResolves, linksIn, readPage } from "./support/markdown";

const docs = readdirSync(join(projectRoot, "docs")).filter((name) => name.endsWith(".md"));
const pages = ["README.md", "CONTRIBUTING.md", ...docs.map((name) => `docs/${name}`)];
const readme = readPage("README.md");
const manifest: { scripts: Record<string, string> } = JSON.parse(readPage("package.json"));

describe("links", () => {
  for (const path of pages) {
    test(`every link in ${path} resolves`, () => {
      const links = linksIn(readPage(path));
      expect(links.filter((link) => !linkResolves(path, link))).toEqual([]);
    });
  }
  test("the index links to every page under docs/", () => {
    expect(docs.length).toBeGreaterThan(3);
    const links = ["README.md", ...linksIn(readPage("docs/README.md"))];
    expect(linksIn(readme)).toContain("docs/README.md");
    expect(docs.filter((name) => !links.includes(name))).toEqual([]);
  });
  test("the link checker detects missing files and headings", () => {
    const text = "# One `two`, three!\n```sh\n# no heading\n```\n## Same\n## Same\n[a](b.md#c)";
    expect([...anchorsIn(text)]).toEqual(["one-two-three", "same", "same-1"]);
    expect(linksIn(`${text} <img src="d.png">`)).toEqual(["b.md#c", "d.png"]);
    expect(linkResolves("docs/api.md", "../README.md#balsa")).toBe(true);
    expect(linkResolves("docs/api.md", "../README.md#none")).toBe(false);
    expect(linkResolves("docs/api.md", "#none")).toBe(false);
    expect(linkResolves("docs/api.md", "CONTRIBUTING.md")).toBe(false);
  });
});

describe("commands", () => {
  test("every npm script in the manual exists", () => {
    const text = pages.map(readPage).join("\n");
    const named = [...text.matchAll(/npm run ([\w:]+)/g)];
    expect(named.length).toBeGreaterThan(3);
    expect(named.filter((match) => !((match[1] ?? "") in manifest.scripts))).toEqual([]);
  });
  test("the README has one-line start and test commands, and CI runs the test command", () => {
    expect(readme).toContain("\nnpm install && npm start\n");
    expect(readme).toContain("\nnpm install && npm test\n");
    expect(readPage(".ci/run")).toContain('"npm install && npm test"');
  });
});

test("the README's role chart has the arrows of the generated Raft chart", () => {
  const arrowsIn = (page: string) => page.split("```mermaid")[1].match(/^ {2}\w+ --> \w+/gm) ?? [];
  const generated = arrowsIn(readPage("src/machines/README.md").split("<!-- chart: raft -->")[1]);
  const roleChanges = generated.filter((arrow) => !/ (\w+) --> \1$/.test(arrow));
  expect(roleChanges).toContain("  candidate --> leader");
  expect(arrowsIn(readme).toSorted()).toEqual(roleChanges.toSorted());
});

test("the documented flags match the program's flags", () => {
  const configuration = readPage("docs/configuration.md");
  const rows = [...configuration.matchAll(/^\| `--([\w-]+)` \| `(\w+)` \| (.+?) \|/gm)];
  const documented = rows.map(([, name, environment, fallback = ""]) => ({
    name,
    environment,
    fallback: fallback.replaceAll("`", ""),
  }));
  const known = FLAGS.map(({ name, environment, fallback }) => ({ name, environment, fallback }));
  expect(documented).toEqual(known);
});

test("the documented routes match the OpenAPI description", async () => {
  const rows = readPage("docs/api.md").matchAll(/^\| `([A-Z]+ \/[^`]*)` \|/gm);
  const documented = [...rows].map(([, route = ""]) => route);
  const description = await testApi().send("GET", "/openapi/json");
  const { paths } = description.json() as { paths: Record<string, Record<string, unknown>> };
  const known = Object.entries(paths).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`),
  );
  expect(documented.toSorted()).toEqual(known.toSorted());
});

test("the lockfile names no registry", () => {
  expect(readPage("package-lock.json")).not.toMatch(/"resolved"|https?:\/\/[^"]*\.tgz/);
});
