/**
 * Finds settings that have no effect, because the runtime reads `.env` by itself and skips what it
 * does not understand without a message.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Environment } from "./flags";

export interface GivenSettings {
  /** Where the program was started: the runtime reads the files there. */
  readonly folder: string;
  readonly environment: Environment;
  /** The variables that have an effect. */
  readonly known: ReadonlySet<string>;
  /** The arguments of a node; the command line checks its own. */
  readonly args?: readonly string[];
}

const filesFor = ({ NODE_ENV }: Environment): readonly string[] => [
  ".env",
  `.env.${NODE_ENV || "development"}`,
  ".env.local",
];

/** Variables that Docker and Kubernetes set for a service that is named balsa. */
const OF_A_SERVICE = /^BALSA_(SERVICE|PORT)(_|$)/;

/** One line for each setting, or file of them, that has no effect. */
export function describeIgnoredSettings(given: GivenSettings): readonly string[] {
  const { args = [], environment, known } = given;
  const unknown = Object.keys(environment).filter(
    (name) => /^BALSA_/i.test(name) && !known.has(name) && !OF_A_SERVICE.test(name),
  );
  // The runtime puts U+FFFD in the place of bytes that are not UTF-8.
  const damaged = [
    ...args.filter((arg) => arg.includes("\ufffd")),
    ...[...known].filter((name) => environment[name]?.includes("\ufffd")),
  ];
  return [
    ...damaged.map((setting) => `${setting} is not UTF-8, and is damaged`),
    ...filesFor(environment).flatMap((name) => describeFile(name, given)),
    ...unknown.map((name) => `there is no setting ${name}: --help lists them`),
  ];
}

function describeFile(name: string, { environment, folder }: GivenSettings): readonly string[] {
  const bytes = readIfThere(join(folder, name));
  if (typeof bytes === "string") return [`${name} cannot be read (${bytes}), so it has no effect`];
  const [first, second] = bytes;
  const isUtf16 = (first === 0xff && second === 0xfe) || (first === 0xfe && second === 0xff);
  if (isUtf16 || bytes.includes(0)) {
    return [`${name} is UTF-16, so none of its settings has an effect: save it as UTF-8`];
  }
  const text = bytes.toString("utf8");
  if (text.includes("\ufffd")) return [`${name} is not UTF-8: save it so, or values are damaged`];
  // Also behind a word, as in `set NAME=value`.
  const unset = [...text.matchAll(/^\s*(?:\w+\s+)?(BALSA_\w+)/gm)]
    .filter(([, variable = ""]) => environment[variable] === undefined)
    .map(([, variable]) => `${name} does not set ${variable}: write the line as NAME=value`);
  const cut = [...text.matchAll(/^\s*(?:export\s+)?(BALSA_\w+)\s*=\s*(.*?)\s*$/gm)]
    .filter(([, variable = "", written = ""]) => isCut(written, environment[variable], environment))
    .map(([, variable]) => `${name} has a $ in ${variable} that names no variable: write \\$`);
  return [...unset, ...cut];
}

/**
 * Whether `value` is what the runtime makes of `written`, and lacks a part of it. The runtime takes
 * a `$` for the beginning of a variable's name, in quotes, too, and puts nothing for an unset one.
 */
function isCut(written: string, value: string | undefined, environment: Environment): boolean {
  let isCut = false;
  const expanded = written
    // Removes the quotes, and a comment behind the value.
    .replace(/^(["'`])(.*?)\1\s*(?:#.*)?$|\s*#.*$/, "$2")
    .replaceAll(/\\\$|\$\{?(\w+)\}?/g, (_, name?: string) => {
      if (name === undefined) return "$";
      isCut ||= environment[name] === undefined;
      return environment[name] ?? "";
    });
  return isCut && expanded === value;
}

/** Returns no bytes if the file is missing, and the code of any other error. */
function readIfThere(path: string): Buffer | string {
  try {
    return readFileSync(path);
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : String(error);
    return code === "ENOENT" || code === "EISDIR" ? Buffer.alloc(0) : code;
  }
}
