/** A process whose connections have used up its open files. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { requires } from "../support/requirements";
import { runProgram } from "../support/run-program";

const source = (name: string) => JSON.stringify(join(import.meta.dir, "../../src", name));

/** Exhausts the file descriptors, then opens files as a node does. */
const script = (folder: string) => `
import { openSync } from "node:fs";
import { requires } from "../support/requirements";
import { DataDirectory } from ${source("platform/files")};
import { isShortOfFiles, reserveFileDescriptors, retryWithReservedFiles }
  from ${source("platform/open-files")};
import { plainTcp } from ${JSON.stringify(import.meta.resolve("../support/plain-tcp"))};
import { readPem } from ${source("base/pem")};
const directory = new DataDirectory(${JSON.stringify(folder)});
const listener = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
reserveFileDescriptors();
const before = isShortOfFiles();
let code = null;
while (code === null) {
  try {
    openSync("/dev/null", "r");
  } catch (error) {
    code = error.code;
  }
}
const file = directory.open("log", { create: true });
file.write(0, new Uint8Array(3));
const certificate = retryWithReservedFiles(() => readPem(${source("base/pem.ts")}));
directory.syncDirectory();
const link = await new Promise((resolve) =>
  plainTcp.dial("127.0.0.1:" + listener.port, { onOpen: () => resolve("open"), onClose: resolve }));
const found = [before, code, isShortOfFiles(), directory.list(), certificate !== "", link];
console.log(JSON.stringify(found));
process.exit();
`;

const isLinux = requires(process.platform === "linux", "not Linux");

test.if(isLinux)(
  "a node opens its own files and links when connections have used up all others",
  async () => {
    const folder = mkdtempSync(join(tmpdir(), "balsa-open-files-"));
    try {
      const limited = 'ulimit -n 96; exec "$0" -e "$1"';
      const command = ["bash", "-c", limited, process.execPath, script(folder)];
      const { stdout, stderr } = await runProgram(command);
      expect(stderr).toBe("");
      expect(JSON.parse(stdout)).toEqual([false, "EMFILE", true, ["log"], true, "open"]);
    } finally {
      rmSync(folder, { recursive: true });
    }
  },
);
