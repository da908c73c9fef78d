/** The entry point of the single-file binaries, which never load code from disk. */
import { IS_NATIVE } from "./process/version";
import { start } from "./start";

const args = process.argv.slice(2);
// Only `loadEnvFiles` runs this command, with the files in the runtime's options.
if (IS_NATIVE && args[0] === "print-environment" && process.env.BUN_OPTIONS !== undefined) {
  console.write(JSON.stringify(process.env));
} else process.exitCode = await start(args);
