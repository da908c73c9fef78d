/** Keyv 5, installed in a temporary folder. Only slow tests may import this file. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runProgram } from "../../support/run-program";
import { TEST_MS_MAX } from "../../support/timeouts";

async function loadKeyv5() {
  const cwd = mkdtempSync(join(tmpdir(), "balsa-keyv5-"));
  using _ = { [Symbol.dispose]: () => rmSync(cwd, { recursive: true }) };
  const command = [
    "npm",
    "install",
    "--ignore-scripts",
    "--no-audit",
    "--prefix",
    cwd,
    "keyv@5.6.0",
  ];
  const { exitCode, stderr } = await runProgram(command, { cwd, timeout: TEST_MS_MAX });
  if (exitCode !== 0) throw new Error(`cannot install Keyv 5: ${stderr}`);
  return (await import(Bun.resolveSync("keyv", cwd))).default;
}

export const Keyv5 = await loadKeyv5();
