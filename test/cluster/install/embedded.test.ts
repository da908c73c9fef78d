/** `balsa/server` in an application that Bun reloads, bundles or compiles. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { projectRoot } from "../../architecture/source";
import { run } from "./without-bun";

const folder = mkdtempSync(join(tmpdir(), "balsa-embedded-"));
afterAll(() => rmSync(folder, { recursive: true }));

const entry = JSON.stringify(join(projectRoot, "src/program/embedded.ts"));

function save(name: string, code: string): void {
  writeFileSync(join(folder, "draft"), `import { startServer } from ${entry};\n${code}`);
  renameSync(join(folder, "draft"), join(folder, name));
}

test("bun --hot keeps the node, and restarts it if its flags change or it is closed", async () => {
  const edit = (version: number, flags: string[], ending = "") =>
    save(
      "hot.ts",
      `const options = { data: "hot", flags: ${JSON.stringify(flags)}, log() {} };
      const balsa = await startServer(options);
      const second = await startServer(options).catch(({ code }) => code);
      await balsa.client.set("versions/${version}", 1);
      const count = await balsa.client.count("versions/");
      ${ending}
      console.log(JSON.stringify({ version: ${version}, count, second, url: balsa.url }));`,
    );
  edit(1, []);
  const command = [process.execPath, "--hot", "--no-clear-screen", "hot.ts"];
  await using app = Bun.spawn(command, { cwd: folder, stderr: "inherit", timeout: 120_000 });
  const output = app.stdout.pipeThrough(new TextDecoderStream()).getReader();
  const reportOf = async (version: number): Promise<{ url: string }> => {
    const { value = "" } = await output.read();
    const report = JSON.parse(value.trim().split("\n").at(-1) ?? "");
    // One edit can cause several reloads.
    if (report.version < version) return reportOf(version);
    expect(report).toMatchObject({ count: version, second: "data_locked" });
    return report;
  };
  const { url } = await reportOf(1);
  edit(2, []);
  expect((await reportOf(2)).url).toBe(url);
  edit(3, ["--api", "localhost:0"], "await balsa.close();");
  expect((await reportOf(3)).url).toStartWith("http://localhost:");
  edit(4, ["--api", "localhost:0"]);
  await reportOf(4);
});

/** With 5 MB of data, the second start needs the worker that serves probes. */
const APPLICATION = `
  for (const _ of ["first", "second"]) {
    await using balsa = await startServer({ data: process.argv[2], log() {} });
    const { client, url } = balsa;
    await Promise.all([1, 2, 3, 4, 5].map((n) => client.set("k/" + n, "x".repeat(1e6))));
    const { items } = await client.page({ prefix: "k/", keysOnly: true, limit: 2 });
    const code = await client.delete("k/1", { ifRevision: 99 }).catch(({ code }) => code);
    await client.lock("a", () => client.history("k/1", { limit: 1 }));
    const statuses = new Set();
    for (const page of ["/", "/playground", "/openapi"]) {
      const html = await (await fetch(url + page)).text();
      const files = [...html.matchAll(/(?:src|worker)="([^"]+)"/g)].map(([, file]) => file);
      for (const file of [page, ...files]) statuses.add((await fetch(new URL(file, url))).status);
    }
    console.log(items.length, code, [...statuses].join());
  }`;

test("a minified bundle and a compiled application contain the whole node", async () => {
  await run(projectRoot, process.execPath, "scripts/build.ts");
  save("app.ts", APPLICATION);
  const build = [process.execPath, "build", "app.ts"];
  await run(folder, ...build, "--target=bun", "--minify", "--outfile=out/app.js");
  await run(folder, ...build, "--compile", "--outfile=out/app");
  const expected = "2 precondition_failed 200\n".repeat(2);
  expect(await run(folder, process.execPath, "--no-install", "out/app.js", "a")).toBe(expected);
  expect(await run(folder, join(folder, "out/app"), "b")).toBe(expected);
});
