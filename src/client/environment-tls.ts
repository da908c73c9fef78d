/** Reads `BALSA_CA`, `BALSA_CERT` and `BALSA_KEY`, each of which is a path or PEM text. */

import { isPemText, PEM_BYTES_MAX } from "../base/certificates";
import type { Environment } from "../base/proxy";
import { type Certificates, parsePem } from "./http/certificates";
import { hasNodeModules, isPermitted } from "./http/host";

/** The part of `node:fs` that is used here. It is loaded so that bundlers see no import. */
interface FileSystem {
  statSync(path: string): { readonly size: number };
  readFileSync(path: string): Uint8Array;
}

interface NodeGlobals {
  readonly process: { getBuiltinModule(name: "fs"): FileSystem };
}

const VARIABLES = { ca: "BALSA_CA", cert: "BALSA_CERT", key: "BALSA_KEY" } as const;

/** Throws a `TypeError` that names the variable, if one is set and cannot be used. */
export function readTlsVariables(environment: Environment): Certificates {
  const read = (option: keyof Certificates) => {
    const value = lookUp(environment, VARIABLES[option]);
    return value === "" ? undefined : load(option, value);
  };
  const [ca, cert, key] = [read("ca"), read("cert"), read("key")];
  if ((cert === undefined) !== (key === undefined)) {
    throw new TypeError("BALSA_CERT and BALSA_KEY must be set together");
  }
  return { ca, cert, key };
}

/** Returns an empty string for a variable that is unset, or that Deno hides from the program. */
function lookUp(environment: Environment, name: string): string {
  try {
    if (!isPermitted({ name: "env", variable: name })) return "";
    return environment[name]?.trim() ?? "";
  } catch {
    return "";
  }
}

/** Returns PEM text. Messages omit the value, which may be a key. */
function load(option: keyof Certificates, value: string): string {
  const variable = VARIABLES[option];
  if (!hasNodeModules()) {
    throw new TypeError(
      `${variable} needs Node, Bun or Deno; ` +
        "to use this runtime's own certificates, write https:// in BALSA_ENDPOINTS",
    );
  }
  return parsePem(option, isPemText(value) ? value : readFile(value, variable), variable);
}

function readFile(path: string, variable: string): Uint8Array {
  const unreadable = (reason: string) =>
    new TypeError(`the file in ${variable} cannot be read (${reason})`);
  if (!isPermitted({ name: "read", path })) throw unreadable("Deno needs --allow-read");
  const files = (globalThis as unknown as NodeGlobals).process.getBuiltinModule("fs");
  try {
    if (files.statSync(path).size <= PEM_BYTES_MAX) return files.readFileSync(path);
  } catch (error) {
    const { code, name } = error as Error & { readonly code?: string };
    throw unreadable(code ?? name);
  }
  throw new TypeError(`the file in ${variable} is larger than ${PEM_BYTES_MAX / 2 ** 20} MiB`);
}
