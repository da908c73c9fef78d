/** The part of a checkout's surface that its code declares: commands, flags, codes and values. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { demand } from "./facts";
import { schemaFacts } from "./schema-facts";

/** The checkout's own modules. They have the types of today's. */
const load = async (root: string) => ({
  ...((await import(
    `${root}/src/program/cli/exit-codes`
  )) as typeof import("../../src/program/cli/exit-codes")),
  ...((await import(
    `${root}/src/program/cli/program`
  )) as typeof import("../../src/program/cli/program")),
  ...((await import(`${root}/src/model/errors`)) as typeof import("../../src/model/errors")),
  ...((await import(
    `${root}/src/program/config/config`
  )) as typeof import("../../src/program/config/config")),
  ...((await import(
    `${root}/src/program/config/flags`
  )) as typeof import("../../src/program/config/flags")),
});
type Modules = Awaited<ReturnType<typeof load>>;

export async function declaredFacts(root: string): Promise<string[]> {
  const modules = await load(root);
  const chart = readFileSync(join(root, "deploy/helm/balsa/values.schema.json"), "utf8");
  return [
    ...commandFacts(await readCommandTree(root, modules), "command"),
    ...[...modules.VARIABLES].map((name) => `variable ${name}`),
    ...modules.FLAGS.filter(({ environment }) => environment !== "").map(
      ({ environment, name }) => `flag --${name} reads ${environment}`,
    ),
    ...codeFacts(modules),
    ...sourceFacts(root),
    ...(await etcdFacts(root)),
    ...schemaFacts("chart ", JSON.parse(chart), "input"),
  ];
}

/** The root of a checkout's commands. */
export const commandTree = async (root: string): Promise<Command> =>
  readCommandTree(root, await load(root));

/** Runs the command line up to the point where it would parse its arguments. */
async function readCommandTree(root: string, modules: Modules): Promise<Command> {
  const { prototype } = (await import(Bun.resolveSync("commander", root))).Command;
  const { parseAsync } = prototype;
  const { promise, resolve } = Promise.withResolvers<Command>();
  prototype.parseAsync = async function (this: Command) {
    resolve(this);
  };
  const node = { serveFlags: modules.FLAGS, recoverFlags: modules.RECOVER_FLAGS };
  const terminal = { printError: console.error };
  try {
    await modules.runCommandLine([], Object({ node, terminal, version: "0", versionLine: "0" }));
  } finally {
    prototype.parseAsync = parseAsync;
  }
  return promise;
}

export function commandFacts(command: Command, parent: string): string[] {
  const path = `${parent} ${command.name()}`;
  const choices = (subject: string, values: readonly string[] = []) =>
    values.map((value) => `${subject} has the value ${value}`);
  return [
    path,
    ...command.aliases().map((alias) => `${parent} ${alias}`),
    ...command.registeredArguments.flatMap(({ argChoices, required, variadic }, index) => {
      const subject = `${path} argument ${index + 1}`;
      return [
        subject,
        ...(variadic ? [`${subject} repeats`] : []),
        ...(required ? [demand(path, `requires argument ${index + 1}`)] : []),
        ...choices(subject, argChoices),
      ];
    }),
    ...command.options.flatMap(({ argChoices, long, mandatory, optional, required, short }) =>
      [long, short].flatMap((name) => {
        if (name === undefined) return [];
        const subject = `${path} ${name}`;
        return [
          subject,
          ...(required || optional ? [`${subject} takes a value`] : []),
          ...(required ? [demand(subject, "requires a value")] : []),
          ...(mandatory ? [demand(path, `requires ${name}`)] : []),
          ...choices(subject, argChoices),
        ];
      }),
    ),
    ...command.commands.flatMap((child) => commandFacts(child, path)),
  ];
}

function codeFacts({ EXIT, REQUEST_ERROR_CODES, errorToExitCode }: Modules): string[] {
  return [
    ...Object.entries(EXIT).map(([name, code]) => `exit ${code} means ${name}`),
    ...REQUEST_ERROR_CODES.flatMap((code) => [
      `error ${code}`,
      ...["not_applied", "unknown"].map((outcome) => {
        const exitCode = errorToExitCode(Object({ code, facts: { outcome } }));
        return `exit ${exitCode} follows ${code} with the outcome ${outcome}`;
      }),
    ]),
  ];
}

/** What the code declares only as a type or in a private constant. */
function sourceFacts(root: string): string[] {
  const find = (file: string, part: RegExp, item: RegExp) => {
    const [text = ""] = part.exec(readFileSync(join(root, "src", file), "utf8")) ?? [];
    const found = [...text.matchAll(item)].map((match) => match.slice(1).join(" "));
    if (found.length === 0) throw new Error(`src/${file} no longer has ${part}`);
    return found;
  };
  const codes = (type: string) =>
    find("model/errors.ts", RegExp(`type ${type} =[^;]+`), /"(\w+)"/g);
  const exits = (file: string) => find(file, /.*/s, /const (EXIT_\w+) = (\d+)/g);
  const aliases = find("program/cli/aliases.ts", /const ALIASES[^;]+/, /^ +"?([^":]+)"?:/gm);
  return [
    ...codes("StartupErrorCode").map((code) => `error ${code} at startup`),
    ...codes("FatalErrorCode").map((code) => `error ${code} is fatal`),
    ...["program/process/exit.ts", "program/balsa-program.ts"]
      .flatMap(exits)
      .map((text) => `exit ${text}`),
    ...aliases.flatMap((names) => names.split(", ")).map((name) => `command balsa ${name}`),
  ];
}

async function etcdFacts(root: string): Promise<string[]> {
  type Methods = typeof import("../../src/api/etcd/protocol/methods");
  type Tables = typeof import("../../src/api/etcd/protocol/tables");
  const { METHODS }: Methods = await import(`${root}/src/api/etcd/protocol/methods`);
  const { ENUMS, MESSAGES }: Tables = await import(`${root}/src/api/etcd/protocol/tables`);
  return [
    ...Object.entries(METHODS).flatMap(([path, { kind, routes }]) => [
      `etcd ${path} is ${kind}`,
      ...routes.map((route) => `etcd ${path} has the route /v3${route}`),
    ]),
    ...Object.entries(MESSAGES).flatMap(([message, fields]) =>
      Object.entries(fields).map(
        ([name, [number]]) => `etcd ${message}.${name} is field ${number}`,
      ),
    ),
    ...Object.entries(ENUMS).flatMap(([name, values]) =>
      values.map((value, number) => `etcd ${name}.${value} is ${number}`),
    ),
  ];
}
