/** An installed package runs on the Bun that the tests run on, and brings no `bun` command. */
import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { dependencies, devDependencies, optionalDependencies } from "../../package.json";
import { readPage } from "../support/markdown";
import { runProgram } from "../support/run-program";

test("every platform has the version of the development dependency bun", () => {
  expect(dependencies).not.toHaveProperty("bun");
  expect(readPage("src/exec-bun.sh")).toContain(` bun@${devDependencies.bun}/`);
  expect(Object.keys(optionalDependencies)).toHaveLength(6);
  for (const [alias, target] of Object.entries(optionalDependencies)) {
    expect(target).toBe(`npm:${alias.replace("@balsa/", "@oven/")}@${devDependencies.bun}`);
  }
});

test.each([
  { isCheckout: true, exitCode: 0, message: /^balsa: .* Run npm install .*\n$/ },
  { isCheckout: true, exitCode: 1, message: /^balsa: .* Run npm install .*\n$/ },
  { isCheckout: false, exitCode: 0, message: /^$/ },
  { isCheckout: false, exitCode: 1, message: /^balsa: Bun is missing/ },
])("without its own Bun (checkout: $isCheckout, fallback exits with $exitCode)", async (row) => {
  const folder = mkdtempSync(join(tmpdir(), "balsa-runtime-"));
  using _ = { [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };
  for (const name of row.isCheckout ? ["src", ".git"] : ["src"]) mkdirSync(join(folder, name));
  writeFileSync(join(folder, "bun"), `#!/bin/sh\nexit ${row.exitCode}\n`, { mode: 0o755 });
  const env = { source: join(folder, "src"), PATH: `${folder}:${process.env.PATH}` };
  const { exitCode, stderr } = await runProgram(["sh", "-c", readPage("src/exec-bun.sh")], { env });
  expect([exitCode, stderr]).toEqual([row.exitCode, expect.stringMatching(row.message)]);
});

test.each([
  { version: "0.8.1", exitCode: 1 },
  { version: "1.4.5", exitCode: 1 },
  { version: devDependencies.bun, exitCode: 0 },
  { version: "1.10.0", exitCode: 0 },
  { version: "2.0.0", exitCode: 0 },
])("exits with $exitCode if the PATH has Bun $version", async ({ exitCode, version }) => {
  const folder = mkdtempSync(join(tmpdir(), "balsa-runtime-"));
  using _ = { [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };
  writeFileSync(join(folder, "bun"), `#!/bin/sh\necho ${version}\n`, { mode: 0o755 });
  const env = { source: join(folder, "src"), PATH: `${folder}:${process.env.PATH}` };
  const run = await runProgram(["sh", "-c", readPage("src/exec-bun.sh")], { env });
  expect([run.exitCode, run.stderr.includes("Run bun upgrade")]).toEqual([
    exitCode,
    exitCode === 1,
  ]);
});

test.each([
  { shell: "arm64", installed: ["x64"], chosen: "x64" },
  { shell: "x86_64", installed: ["aarch64"], chosen: "aarch64" },
  { shell: "arm64", installed: ["x64", "aarch64"], chosen: "aarch64" },
  { shell: "x86_64", installed: ["x64", "aarch64"], chosen: "x64" },
])("a macOS shell on $shell runs the Bun for $chosen", async ({ chosen, installed, shell }) => {
  const folder = mkdtempSync(join(tmpdir(), "balsa runtime "));
  using _ = { [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };
  for (const processor of installed) {
    const bin = join(folder, `node_modules/@balsa/bun-darwin-${processor}/bin`);
    mkdirSync(bin, { recursive: true });
    writeFileSync(join(bin, "bun"), `#!/bin/sh\necho ${processor}\n`, { mode: 0o755 });
  }
  const script = `uname() { echo Darwin ${shell}; }; ldd() { :; }\n${readPage("src/exec-bun.sh")}`;
  const env = { source: join(folder, "src"), PATH: process.env.PATH };
  expect((await runProgram(["sh", "-c", script], { env })).stdout).toBe(`${chosen}\n`);
});
