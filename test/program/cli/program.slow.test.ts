/** The slow cases of `program.test.ts`. */
import { describe, expect, test } from "bun:test";
import { projectRoot } from "../../architecture/source";
import { requires } from "../../support/requirements";

describe("arguments that are not UTF-8", () => {
  const isLinux = requires(process.platform === "linux", "not Linux");
  test.if(isLinux)("are detected by the real executable", async () => {
    const program = `exec "$0" src/balsa.ts --endpoints 127.0.0.1:1 get "$(printf "$1")"`;
    const run = async (text: string) => {
      const child = Bun.spawn(["sh", "-c", program, process.execPath, text], {
        cwd: projectRoot,
        stdout: "ignore",
        stderr: "pipe",
      });
      return new Response(child.stderr).text();
    };
    expect(await run("caf\\351")).toContain("is not UTF-8");
    expect(await run("caf\\303\\251")).toContain("no node can be reached");
  });
});
