import { expect, test } from "bun:test";
import { projectRoot } from "../../architecture/source";
import { runProgram } from "../../support/run-program";

test("a thread starts and reads a file while connections hold all descriptors", async () => {
  const program = `
    import { openSync } from "node:fs";
    import { reserveFileDescriptors } from "./src/platform/open-files";
    import { runOnThread } from "./src/platform/outside/threads";
    const read = () => runOnThread({ task: "read", args: ["package.json", 1e6] });
    reserveFileDescriptors();
    try { for (;;) openSync("/", "r"); } catch {}
    // The first attempt can fail on a busy machine, but must not end the process.
    let bytes = null;
    while (bytes === null) bytes = await read().catch(() => null);
    console.log(JSON.parse(Buffer.from(bytes)).name);`;
  const command = ["bash", "-c", 'ulimit -n 256; exec "$@"', "bash", process.execPath];
  const { stdout } = await runProgram([...command, "-e", program], { cwd: projectRoot });
  expect(stdout).toBe("balsa\n");
});

test("calls reuse idle threads, also after an error", async () => {
  const program = `
    import { runOnThread } from "./src/platform/outside/threads";
    let started = 0;
    globalThis.Worker = class extends Worker {
      constructor(...args) { super(...args); started++; }
    };
    const read = (path) => runOnThread({ task: "read", args: [path, 1e6] }).catch(() => null);
    for (let round = 0; round < 3; round++) await Promise.all(["package.json", "absent"].map(read));
    console.log(started + " threads");`;
  const { stdout } = await runProgram([process.execPath, "-e", program], { cwd: projectRoot });
  expect(stdout).toBe("2 threads\n");
});
