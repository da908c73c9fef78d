/** The packages, the chart, the image and the manual share the version in `package.json`. */
import { expect, test } from "bun:test";
import packageJson from "../../package.json";
import { projectRoot } from "../architecture/source";
import { readPage } from "../support/markdown";
import { RELEASES } from "./releases";

const { version } = packageJson;
const findFiles = (pattern: string): string[] => [...new Bun.Glob(pattern).scanSync(projectRoot)];

test("the lockfile and the chart have the version", () => {
  expect(JSON.parse(readPage("package-lock.json")).version).toBe(version);
  const chart = Bun.YAML.parse(readPage("deploy/helm/balsa/Chart.yaml"));
  expect(chart).toMatchObject({ version, appVersion: version });
});

test("every image tag and file name in the manual and in deploy has the version", () => {
  const names = ["README.md", "docs/**/*.md", "deploy/**"]
    .flatMap(findFiles)
    .flatMap((path) =>
      [...readPage(path).matchAll(/balsa(?:-client)?[-:](\d+\.\d+\.\d+)/g)].map(
        ([, named]) => `${named} in ${path}`,
      ),
    );
  expect(names).toContain(`${version} in README.md`);
  expect(names.filter((name) => !name.startsWith(`${version} `))).toEqual([]);
});

test("the changelog has the version", () => {
  expect(readPage("CHANGELOG.md").match(/^## (\d\S*)/m)?.[1]).toBe(version);
});

test("the changelog names the commit of each recorded release", () => {
  const commits = readPage("CHANGELOG.md").match(/(?<=^Commit )\w+(?=, level \d+\.$)/gm);
  expect(commits?.toReversed()).toEqual([...RELEASES]);
});

test("each release in the changelog has a date", () => {
  const headings = readPage("CHANGELOG.md").match(/^## \d.*/gm);
  expect(headings?.filter((heading) => !/ - \d{4}-\d\d-\d\d$/.test(heading))).toEqual([]);
});
