/** Parses a Procfile as foreman, overmind and nf do: one `name: command` per line. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

/** One line of the Procfile. */
export interface ProcfileEntry {
  readonly name: string;
  readonly command: string;
}

/** The working directory of the Procfile's commands. */
export const projectRoot = join(import.meta.dir, "..");

/** Parses a Procfile, skipping blank lines and comments. Throws on a line without a name. */
export function parseProcfile(text: string): readonly ProcfileEntry[] {
  const lines = text.split("\n").map((line) => line.trim());
  return lines
    .filter((line) => line !== "" && !line.startsWith("#"))
    .map((line) => {
      const match = /^([\w-]+):\s*(.+)$/.exec(line);
      if (!match?.[1] || !match[2]) throw new Error(`Procfile: no "name: command" in "${line}"`);
      return { name: match[1], command: match[2] };
    });
}

/** Reads the Procfile at `path`, by default the project's own. */
export const readProcfile = (path = join(projectRoot, "Procfile")) =>
  parseProcfile(readFileSync(path, "utf8"));
