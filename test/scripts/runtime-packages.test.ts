/** An installed package runs on the Bun that the tests run on, and brings no `bun` command. */
import { expect, test } from "bun:test";
import { dependencies, devDependencies, optionalDependencies } from "../../package.json";
import { readPage } from "../support/markdown";

test("every platform has the version of the development dependency bun", () => {
  expect(dependencies).not.toHaveProperty("bun");
  expect(readPage("src/exec-bun.sh")).toContain(` bun@${devDependencies.bun}/`);
  expect(Object.keys(optionalDependencies)).toHaveLength(6);
  for (const [alias, target] of Object.entries(optionalDependencies)) {
    expect(target).toBe(`npm:${alias.replace("@balsa/", "@oven/")}@${devDependencies.bun}`);
  }
});
