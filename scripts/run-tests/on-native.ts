/**
 * `bun on-native.ts FILE...` builds the native binary and runs these test files on it. One step
 * does both, so that a resumed or filtered run cannot test an earlier build.
 */
import { join } from "node:path";
import { bunTestArguments } from "./test-files";

const root = join(import.meta.dir, "../..");

/** Exits if the command fails. */
function runBun(args: readonly string[], settings: Readonly<Record<string, string>> = {}): void {
  const { success } = Bun.spawnSync([process.execPath, ...args], {
    cwd: root,
    env: { ...process.env, ...settings },
    stdio: ["ignore", "inherit", "inherit"],
  });
  if (!success) process.exit(1);
}

runBun(["scripts/build-binary.ts", "--native"]);
runBun(bunTestArguments(process.argv.slice(2)), {
  BALSA_TEST_EXECUTABLE: join(root, "dist/balsa-native"),
});
