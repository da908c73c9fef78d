/** Reads `BALSA_CA`, `BALSA_CERT` and `BALSA_KEY`, each of which is a path or PEM text. */

import { isPemText, PEM_BYTES_MAX } from "../base/certificates";
import type { Environment } from "../base/proxy";
import { type Certificates, parsePem } from "./http/certificates";
import { hasNodeModules } from "./http/host";

/** The part of `node:fs` that is used here. It is loaded so that bundlers see no import. */
interface FileSystem {
  statSync(path: string): { readonly size: number };
  readFileSync(path: string): Uint8Array;
}

interface NodeGlobals {
  readonly process: { getBuiltinModule(name: "fs"): FileSystem };
}

interface DenoGlobals {
  readonly Deno?: { readonly permissions?: { querySync?(query: object): { state: string } } };
}

interface TlsVariables {
  readonly certificates: Certificates;
  /** Why a variable was ignored. */
  readonly problem: string | null;
}

const VARIABLES = { ca: "BALSA_CA", cert: "BALSA_CERT", key: "BALSA_KEY" } as const;

/**
 * An unreadable file is ignored, because an environment may be shared with hosts that lack it.
 * Throws a `TypeError` if the content is not what the variable needs.
 */
export function readTlsVariables(environment: Environment): TlsVariables {
  const caValue = lookUp(environment, VARIABLES.ca);
  if (caValue === "") return { certificates: {}, problem: null };
  if (!hasNodeModules()) {
    return { certificates: {}, problem: "BALSA_CA is ignored, because this runtime cannot use it" };
  }
  const ca = load("ca", caValue);
  if (ca instanceof Error) return { certificates: {}, problem: ca.message };

  const certValue = lookUp(environment, VARIABLES.cert);
  const keyValue = lookUp(environment, VARIABLES.key);
  if (certValue === "" && keyValue === "") return { certificates: { ca }, problem: null };
  if (certValue === "" || keyValue === "") {
    const problem = "BALSA_CERT and BALSA_KEY are ignored, because only one of them is set";
    return { certificates: { ca }, problem };
  }
  const cert = load("cert", certValue);
  if (cert instanceof Error) return { certificates: { ca }, problem: cert.message };
  const key = load("key", keyValue);
  if (key instanceof Error) return { certificates: { ca }, problem: key.message };
  return { certificates: { ca, cert, key }, problem: null };
}

export const hasCaVariable = (environment: Environment): boolean =>
  lookUp(environment, VARIABLES.ca) !== "";

/** Returns an empty string for a variable that is unset, or that Deno does not allow. */
function lookUp(environment: Environment, name: string): string {
  try {
    if (!isPermitted({ name: "env", variable: name })) return "";
    return environment[name]?.trim() ?? "";
  } catch {
    return "";
  }
}

/** In a terminal, Deno would stop the program to prompt for a permission that it lacks. */
function isPermitted(query: object): boolean {
  const status = (globalThis as DenoGlobals).Deno?.permissions?.querySync?.(query);
  return status === undefined || status.state === "granted";
}

/** Returns PEM text, or why the file is unreadable. Messages omit the value, which may be a key. */
function load(option: keyof Certificates, value: string): string | Error {
  const variable = VARIABLES[option];
  if (isPemText(value)) return parsePem(option, value, variable);
  if (!isPermitted({ name: "read", path: value })) {
    return new Error(`${variable} is ignored, because Deno may not read its file`);
  }
  const files = (globalThis as unknown as NodeGlobals).process.getBuiltinModule("fs");
  let bytes: Uint8Array | null;
  try {
    bytes = files.statSync(value).size > PEM_BYTES_MAX ? null : files.readFileSync(value);
  } catch (error) {
    const { code, name } = error as Error & { readonly code?: string };
    return new Error(`${variable} is ignored, because its file cannot be read (${code ?? name})`);
  }
  if (bytes === null) {
    throw new TypeError(`the file in ${variable} is larger than ${PEM_BYTES_MAX / 2 ** 20} MiB`);
  }
  return parsePem(option, bytes, variable);
}
