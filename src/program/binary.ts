/** The entry point of the single-file binaries, which never load code from disk. */
import { start } from "./start";

process.exitCode = await start(process.argv.slice(2));
