/** Recovers what the caller passed to `balsa`, for the commands of `lock` and `elect`. */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import type { Inheritance } from "../cli/spawn";

/** `balsa.sh` sets these: the limit of open files, and the environment in numbered base64 parts. */
const OPEN_FILES_VARIABLE = "CALLER_OF_BALSA_OPEN_FILES";
const ENVIRONMENT_VARIABLE = "CALLER_OF_BALSA_ENVIRONMENT_";

/** Must be called before this process opens a file or changes its environment. */
export function readInheritance(): Inheritance {
  const openFilesMax = Number(process.env[OPEN_FILES_VARIABLE]);
  return {
    descriptors: readDescriptors(),
    environment: readEnvironment()
      .toString("latin1")
      .split("\0")
      .filter((entry) => entry !== "")
      .map((entry) => Buffer.from(entry, "latin1")),
    openFilesMax: openFilesMax > 0 ? openFilesMax : null,
  };
}

/** The entries, separated by zero bytes. */
function readEnvironment(): Buffer {
  let saved = "";
  for (let part = 0; process.env[ENVIRONMENT_VARIABLE + part]; part++) {
    saved += process.env[ENVIRONMENT_VARIABLE + part];
  }
  if (saved !== "") return Buffer.from(saved, "base64");
  try {
    // Unlike `process.env`, it lacks what the runtime has loaded from `.env` files.
    return readFileSync("/proc/self/environ");
  } catch {
    const entries = Object.entries(process.env).map(([name, value]) => `${name}=${value}`);
    return Buffer.from(entries.join("\0"));
  }
}

/** The open descriptors above 2, except the runtime's own. Empty on systems without `/proc`. */
function readDescriptors(): readonly number[] {
  const isInherited = (descriptor: number) => {
    try {
      return descriptor > 2 && !/^anon_inode:/.test(readlinkSync(`/proc/self/fd/${descriptor}`));
    } catch {
      // This was the descriptor of the directory listing itself.
      return false;
    }
  };
  try {
    return readdirSync("/proc/self/fd").map(Number).filter(isInherited);
  } catch {
    return [];
  }
}
