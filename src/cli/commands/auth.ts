/** auth: accounts, and what they may do. */
import { type CommandUnknownOpts, Option } from "@commander-js/extra-typings";
import type { Account, MadeAccount, Rights } from "../../client/index";
import { readTerm } from "../arguments";
import { type Context, type Run, say } from "../context";
import { withExamples } from "../examples";
import { type Column, renderTable } from "../table";
import type { Terminal } from "../terminal";
import { readText } from "../values";
import { escapeControls } from "../wording";

/** Adds it to `program`. */
export function addAuth(program: CommandUnknownOpts, run: Run): void {
  const auth = program
    .command("auth")
    .description("list accounts; subcommands add and change them, and have every request need one")
    .action(() => run(list));
  withExamples(auth, [
    "balsa auth enable",
    "export BALSA_TOKEN=balsa_…",
    "balsa auth add worker --read app/ --write app/jobs/",
    "balsa auth add ann --password --read '' < password.txt",
  ]);
  auth
    .command("enable")
    .description("have every request need an account; print the first administrator's token")
    .argument("[name]", "the administrator's", "admin")
    .action((name) =>
      run(async (context) => {
        const { client, signal } = context;
        const answer = await client.accounts.enable(name, { signal });
        const { administrator } = answer;
        // Not on standard output, which scripts take for the token.
        if (administrator === null && !context.isJson) context.terminal.tell(NO_NEW_TOKEN);
        return say(context, answer, () => (administrator === null ? "" : tokenOf(administrator)));
      }),
    );
  auth
    .command("disable")
    .description("let everybody do everything; the accounts stay")
    .action(() =>
      run(async (context) => {
        const answer = await context.client.accounts.disable({ signal: context.signal });
        return say(context, answer, () => "disabled: everybody may do everything\n");
      }),
    );
  addChanges(auth, run);
  addPasswd(auth, run);
}

function addPasswd(auth: CommandUnknownOpts, run: Run): void {
  auth
    .command("passwd")
    .alias("password")
    .description("change a password; prompts for the new one, or reads it from standard input")
    .argument("<name>", "the account")
    .action((name) =>
      run(async (context) => {
        const { client, signal, terminal } = context;
        const password = await readPassword(terminal, name);
        const answer = await client.accounts.setPassword(name, password, { signal });
        return say(context, answer, () => `changed the password of ${name}\n`);
      }),
    );
}

const collect = (prefix: string, before: readonly string[]): string[] => [...before, prefix];
const none: string[] = [];
const readRight = () =>
  new Option("--read <prefix>", "keys that it may read; '' for all; may be repeated")
    .argParser(collect)
    .default(none);
const writeRight = () =>
  new Option("--write <prefix>", "keys that it may write, likewise")
    .argParser(collect)
    .default(none);
const clusterRight = () =>
  new Option("--cluster <right>", "operate: members and snapshots; administer: accounts, too")
    .choices(["none", "operate", "administer"] as const)
    .default("none" as const);

function addChanges(auth: CommandUnknownOpts, run: Run): void {
  auth
    .command("add")
    .description("add an account, and print its token")
    .argument("<name>", "letters, digits and any of _ . @ -")
    .addOption(readRight())
    .addOption(writeRight())
    .addOption(clusterRight())
    .option("--expires <duration>", "how long its token is valid, such as 90d", readTerm)
    .option("--password", "a user, whose password is asked for, or read from standard input")
    .option("--certificate", "for clients whose certificate has this name")
    .action((name, options) => run((context) => add(context, name, options)));
  auth
    .command("grant")
    .description("give an account other rights in place of those it has")
    .argument("<name>", "the account")
    .addOption(readRight())
    .addOption(writeRight())
    .addOption(clusterRight())
    .action((name, rights) =>
      run(async (context) => {
        const answer = await context.client.accounts.grant(name, rights, {
          signal: context.signal,
        });
        return say(context, answer, () => renderTable([answer], COLUMNS, context));
      }),
    );
  auth
    .command("remove")
    .description("remove an account; what it has under way ends within a second")
    .argument("<name>", "the account")
    .action((name) =>
      run(async (context) => {
        const answer = await context.client.accounts.remove(name, { signal: context.signal });
        return say(context, answer, () => `${name} is removed\n`);
      }),
    );
}

interface AddOptions extends Rights {
  readonly expires?: number | undefined;
  readonly password?: true | undefined;
  readonly certificate?: true | undefined;
}

async function add(context: Context, name: string, options: AddOptions): Promise<undefined> {
  const { certificate, expires, password: isUser, ...rights } = options;
  const { client, signal, terminal, wallMs } = context;
  // Never an argument, which everybody on the machine sees.
  const password = isUser && (await readPassword(terminal, name));
  const account = {
    name,
    ...rights,
    ...(certificate && { certificate }),
    ...(password !== undefined && { password }),
    ...(expires !== undefined && { expires_at: new Date(wallMs() + expires).toISOString() }),
  };
  const answer = await client.accounts.add(account, { signal });
  return say(context, answer, () =>
    answer.token === null ? `${name} is added\n` : tokenOf(answer),
  );
}

async function readPassword(terminal: Terminal, name: string): Promise<string> {
  const typed = await terminal.askUnseen(`Password for ${name}: `);
  if (typed !== null) return typed;
  const read = readText(await terminal.readInput(), "the password is not well-formed UTF-8");
  return read.replace(/^\uFEFF|\r?\n$/g, "");
}

const NO_NEW_TOKEN = "balsa: enabled; there is an administrator already, so no token was made";

/** Alone, so that a script can take it as it is. */
const tokenOf = ({ token }: MadeAccount): string => `${token}\n`;

const prefixesOf = (prefixes: readonly string[]): string =>
  prefixes.map((prefix) => (prefix === "" ? "(all)" : escapeControls(prefix))).join(" ") || "-";

const COLUMNS: readonly Column<Account>[] = [
  { heading: "NAME", cell: ({ name }) => name },
  { heading: "SHOWS", cell: ({ proof }) => proof },
  { heading: "EXPIRES", cell: ({ expires_at }) => expires_at ?? "-" },
  { heading: "CLUSTER", cell: ({ cluster }) => cluster },
  { heading: "READS", cell: ({ read }) => prefixesOf(read) },
  { heading: "WRITES", cell: ({ write }) => prefixesOf(write) },
];

async function list(context: Context): Promise<undefined> {
  const answer = await context.client.accounts.list({ signal: context.signal });
  const { enabled, items } = answer;
  const state = enabled ? "" : "Nobody needs an account: balsa auth enable changes that\n";
  return say(context, answer, () =>
    items.length === 0 ? state : `${state}${renderTable(items, COLUMNS, context)}`,
  );
}
