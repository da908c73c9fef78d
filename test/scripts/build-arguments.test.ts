import { expect, test } from "bun:test";
import { projectRoot } from "../architecture/source";

test.each([
  [["--native", "linux-arm64"], {}, "--native builds only for this machine"],
  [["--nativ"], {}, "unknown option --nativ"],
  [[], { npm_config_native: "true" }, "npm needs -- before --native"],
])("a build refuses %j with %j", (args, env, message) => {
  const command = [process.execPath, "scripts/build-binary.ts", ...args];
  const { exitCode, stderr } = Bun.spawnSync(command, { cwd: projectRoot, env });
  expect(stderr.toString()).toStartWith(message);
  expect(exitCode).toBe(2);
});
