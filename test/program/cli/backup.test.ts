/** `balsa backup` writes only complete backups, and replaces only regular files. */

import { afterAll, describe, expect, test } from "bun:test";
import {
  chmodSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { formatBytes } from "../../../src/base/wording";
import { noLeader } from "../../../src/model/errors";
import { replacePieces } from "../../api/rest/test-api";
import { foldOf, snapshotOf } from "../../store/snapshots/snapshot-rig";
import { TestCli } from "./command-line";

describe("backup", () => {
  const folder = mkdtempSync(join(tmpdir(), "balsa-cli-"));
  afterAll(() => rmSync(folder, { recursive: true }));
  const { bytes, chunks: pieces } = snapshotOf(foldOf(50));
  const whole = new Uint8Array(bytes);
  const html = { "content-type": "text/html" };
  const partialOnes = () => readdirSync(folder).filter((name) => name.includes("partial"));

  test.each([
    ["list", "balsa backup list <"],
    ["ls", "balsa backup list <"],
    ["check", "balsa backup verify <"],
    ["restore", "balsa restore <backup>"],
    ["help", "balsa backup --help"],
  ])("warns that %s is taken as a file, and names the right command", async (verb, command) => {
    const cli = new TestCli();
    replacePieces(cli.node, pieces);
    const before = process.cwd();
    process.chdir(mkdtempSync(join(folder, "verb-")));
    try {
      const { code, err } = await cli.run(["backup", verb]);
      expect([code, existsSync(verb)]).toEqual([0, true]);
      expect(err).toStartWith(`warning: "${verb}" is taken as the file to write`);
      expect(err).toContain(command);
      expect((await cli.run(["backup", `${verb}.backup`])).err).toBe("");
    } finally {
      process.chdir(before);
    }
  });

  test("rejects restore with a file, and names the right command", async () => {
    const { code, err } = await new TestCli().run(["backup", "restore", "a.backup"]);
    expect(code).toBe(2);
    expect(err).toContain("balsa restore <backup>");
  });

  test("writes a complete file, and overwrites one only with --force", async () => {
    const cli = new TestCli();
    replacePieces(cli.node, pieces);
    const file = join(folder, "a.backup");
    const expected = `${file}: ${formatBytes(whole.length)} at revision 0\n`;
    expect((await cli.run(["backup", file])).out).toBe(expected);
    expect(new Uint8Array(readFileSync(file))).toEqual(whole);
    writeFileSync(file, "mine");
    chmodSync(file, 0o644);
    expect((await cli.run(["backup", file])).code).toBe(2);
    expect(readFileSync(file, "utf8")).toBe("mine");
    expect((await cli.json(["backup", file, "--force"])).out).toEqual({
      file,
      bytes: whole.length,
      revision: 0,
    });
    expect(new Uint8Array(readFileSync(file))).toEqual(whole);
    // It holds all values, and hashes of tokens.
    expect(statSync(file).mode & 0o777).toBe(0o600);
  });

  test("never replaces a pipe, device or folder, even with --force", async () => {
    const pipe = join(folder, "pipe");
    Bun.spawnSync(["mkfifo", pipe]);
    for (const place of [pipe, folder]) {
      for (const force of [[], ["--force"]]) {
        const cli = new TestCli();
        replacePieces(cli.node, pieces);
        const { code, err } = await cli.run(["backup", place, ...force]);
        expect(code).toBe(2);
        expect(err).toContain(`${place} is not a regular file`);
      }
    }
    expect(statSync(pipe).isFIFO()).toBe(true);
    const { code, err } = await new TestCli().run(["backup", join(folder, "none/a.backup")]);
    expect({ code, err }).toMatchObject({ code: 2, err: expect.stringContaining("not exist") });
  });

  test("two concurrent backups to one file each leave a complete file", async () => {
    const file = join(folder, "twice.backup");
    const clis = [new TestCli(), new TestCli()];
    const ends = await Promise.all(
      clis.map((cli) => {
        replacePieces(cli.node, pieces);
        return cli.run(["backup", file, "--force"]);
      }),
    );
    expect(ends.map(({ code }) => code)).toEqual([0, 0]);
    expect(new Uint8Array(readFileSync(file))).toEqual(whole);
    expect(partialOnes()).toEqual([]);
  });

  test("writes to standard output", async () => {
    const cli = new TestCli();
    replacePieces(cli.node, pieces);
    expect(new Uint8Array((await cli.run(["backup", "-"])).bytes)).toEqual(whole);
  });

  test("an invalid backup never replaces an existing file", async () => {
    const file = join(folder, "good.backup");
    const octets = { "content-type": "application/octet-stream", "x-balsa-revision": "7" };
    const answers: Readonly<Record<string, () => Response>> = {
      "a web page": () => new Response("<title>Log in</title>", { headers: html }),
      "JSON of another product": () => Response.json({ status: "ok" }),
      "a file of another product": () =>
        new Response(whole, { headers: { "content-type": "application/octet-stream" } }),
      "a backup that is cut off": () => new Response(whole.slice(0, -1), { headers: octets }),
      "a backup without its last record": () =>
        new Response(whole.slice(0, -17), { headers: octets }),
      "a backup with a wrong byte": () => new Response(whole.with(40, 0xff), { headers: octets }),
      "nothing at all": () => new Response("", { headers: octets }),
    };
    for (const [name, answer] of Object.entries(answers)) {
      writeFileSync(file, "good");
      const cli = new TestCli();
      for (const at of [1, 2, 3]) cli.network.script(`http://127.0.0.1:808${at}`, answer);
      const { code, out } = await cli.run(["backup", file, "--force"]);
      expect({ name, code, out, kept: readFileSync(file, "utf8") }).toEqual({
        name,
        code: 1,
        out: "",
        kept: "good",
      });
      expect(partialOnes()).toEqual([]);
      expect((await cli.run(["backup", "-"])).code).toBe(1);
    }
  });

  test("an interrupted backup leaves no file behind", async () => {
    const cli = new TestCli();
    function* breaking() {
      yield new Uint8Array(10);
      throw new Error("the node is gone");
    }
    replacePieces(cli.node, breaking());
    const file = join(folder, "b.backup");
    expect((await cli.run(["backup", file])).code).toBe(1);
    expect(existsSync(file)).toBe(false);
    expect(partialOnes()).toEqual([]);
    cli.node.failWith(noLeader("2 voters needed, 1 reachable"));
    expect((await cli.run(["backup", file, "--timeout", "1s"])).code).toBe(1);
    expect(partialOnes()).toEqual([]);
  });
});
