/** The command line, whole: the tree of commands, what all of them take, and how one ends. */
import tab from "@bomb.sh/tab/commander";
import { Command, type CommandUnknownOpts } from "@commander-js/extra-typings";
import type { Command as PlainCommand } from "commander";
import { escapeControlsInLines } from "../base/control-characters";
import { readAnswer } from "../base/json-parts";
import { certificateIn, ownFirst, privateKeyIn, readPem } from "../base/pem";
import { type Client, type ClientOptions, createClient, isClientError } from "../client/index";
import { assertArgumentsWhole, parseEndpoints, readDuration, readEndpoints } from "./arguments";
import { addAuth } from "./commands/auth";
import { addCerts } from "./commands/certs";
import { addBackup, addClusterCommands } from "./commands/cluster";
import { addHistoryCommands } from "./commands/history";
import { addInspect } from "./commands/inspect";
import { addKeyCommands } from "./commands/keys";
import { addLease } from "./commands/leases";
import { addList } from "./commands/list";
import { addLockCommands } from "./commands/locks";
import { addLog } from "./commands/log";
import { addMembers } from "./commands/members";
import { addDev, addNodeCommands, type NodeProgram } from "./commands/node";
import { addStatus, addWhy } from "./commands/status";
import { addWatch } from "./commands/watch";
import { completeFrom } from "./completion";
import type { Context, Run, Work } from "./context";
import { EXIT, UsageError } from "./exit-codes";
import { inPlainWords, tellFailure } from "./failure";
import { resolveHabits } from "./habits";
import { joinDashedPrefixes, withoutPreset } from "./prefix-option";
import { paintFor, type Terminal, withControlsEscaped } from "./terminal";

/** The nodes of `balsa dev`. */
export const ENDPOINTS_DEFAULT = "127.0.0.1:8081,127.0.0.1:8082,127.0.0.1:8083";

/** How long a call goes on while no endpoint has a node, unless `--timeout` is given. Units: ms. */
const UNREACHABLE_MS_DEFAULT = 1_000;

export interface Surroundings {
  readonly terminal: Terminal;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly version: string;
  readonly node: NodeProgram;
  /** Aborted by Ctrl-C. */
  readonly signal: AbortSignal;
  /** See `assertArgumentsWhole`. */
  readonly commandLine: () => Uint8Array | null;
  /** Settings that have no effect, such as those of a `.env` in UTF-16; one line for each. */
  readonly ignoredSettings?: () => readonly string[];
  /** The nodes to ask where nobody names any; `ENDPOINTS_DEFAULT` if it finds none. */
  readonly findNodes?: () => Promise<string | undefined>;
  /** Whether an endpoint that was asked without TLS takes connections with it. */
  readonly speaksTls?: (endpoint: string) => Promise<boolean>;
  /** Ms since the epoch. */
  readonly wallMs: () => number;
  /** Resolves after `delayMs`, or at once when the signal is aborted. */
  readonly pause: (delayMs: number) => Promise<void>;
  readonly holdUntilStopped: Context["holdUntilStopped"];
  readonly runCommand: Context["runCommand"];
  /** Network, time and chance of the clients; those of the runtime where absent. */
  readonly network?: ClientOptions["surroundings"];
}

/** Does what `typed`, without the program's name, asks for; answers the exit code. */
export async function runCommandLine(
  typed: readonly string[],
  given: Surroundings,
): Promise<number> {
  const surroundings = { ...given, terminal: withControlsEscaped(given.terminal) };
  const args = withHelpLast(typed);
  const { node, terminal } = surroundings;
  // A line that is not understood may not have been read to its end.
  const isJson = () => program.opts().json === true || args.includes("--json");
  const program = baseProgram(surroundings, isJson);
  let exitCode: number = EXIT.ok;
  const run = async (work: Work): Promise<void> => {
    const options = program.opts();
    const found = hasEndpoints(options, surroundings)
      ? undefined
      : await surroundings.findNodes?.();
    exitCode = (await work(contextOf(options, surroundings, found))) ?? EXIT.ok;
  };
  addClientCommands(program, run);
  addNodeCommands(program, node, {
    args,
    run: async (nodeArgs) => {
      exitCode = await node.run(nodeArgs);
    },
  });
  addDev(program, node, run);
  addCerts(program, run);
  // The same class at run time; its two typings do not know each other.
  tab(program as unknown as PlainCommand, { completionCommandName: "completion" });
  const completion = program.commands.find((command) => command.name() === "completion");
  completion?.description("print a script that completes commands in a shell");
  try {
    assertArgumentsWhole(typed, surroundings.commandLine);
    if (args[0] === "complete" && args[1] === "--") {
      const { client } = contextOf({}, surroundings, await surroundings.findNodes?.());
      const offered = await completeFrom(client, args.slice(2));
      if (offered !== null) return (await terminal.write(offered)) ?? EXIT.ok;
    }
    const resolved = joinDashedPrefixes(resolveHabits(args, program));
    const print = args[0] === "completion" ? printCompletion(terminal) : null;
    await program.parseAsync(resolved, { from: "user" }).finally(print?.restore);
    return exitCode;
  } catch (error) {
    const failed = tellFailure(error, isJson(), terminal);
    const isRefused = isClientError(error, "unauthenticated") && !isJson();
    if (isRefused && hasEndpoints(program.opts(), surroundings)) tellIgnored(surroundings);
    const endpoint = isClientError(error, "no_answer") && !isJson() ? error.facts.endpoint : null;
    if (endpoint?.startsWith("http:") && (await surroundings.speaksTls?.(endpoint))) {
      terminal.tell(`balsa: ${endpoint} speaks TLS: name whom to trust with --ca or BALSA_CA`);
    }
    return failed;
  }
}

/** The commands that send requests to a cluster. */
function addClientCommands(program: CommandUnknownOpts, run: Run): void {
  addKeyCommands(program, run);
  addList(program, run);
  addHistoryCommands(program, run);
  addWatch(program, run);
  addLease(program, run);
  addLockCommands(program, run);
  addStatus(program, run);
  addWhy(program, run);
  addInspect(program, run);
  addLog(program, run);
  addMembers(program, run);
  addAuth(program, run);
  addClusterCommands(program, run);
  addBackup(program, run);
}

/** `help members add` as `members add --help`: the library's `help` takes one command only. */
const withHelpLast = (args: readonly string[]): readonly string[] =>
  args[0] === "help" && args.length > 1 ? [...args.slice(1), "--help"] : args;

/**
 * The library writes its script to the console. As it is, it could be loaded only once, and bash
 * would never offer files.
 */
function printCompletion(terminal: Terminal) {
  const { log } = console;
  console.log = (text: string) => {
    const script = text
      .replaceAll(/^readonly /gm, "")
      .replace(/^complete -F/m, "complete -o default -F");
    void terminal.write(`${script}\n`);
  };
  return {
    restore: () => {
      console.log = log;
    },
  };
}

/** What every command takes. */
const baseProgram = ({ terminal, version }: Surroundings, isJson: () => boolean) =>
  new Command("balsa")
    .description("A distributed key-value store with Raft consensus.")
    .version(version, "-v, --version", "show the version")
    .helpOption("-h, --help", "show this help")
    .helpCommand("help [command]", "explain a command")
    .option(
      "--endpoints <list>",
      "nodes to ask, as host:port,host:port (default: BALSA_ENDPOINTS, or those on this machine)",
      readEndpoints,
    )
    .option(
      "--timeout <duration>",
      "how long a call may take, with all attempts (default: 10s, or 1s if no node can be reached)",
      readDuration,
    )
    .option("--ca <file>", "certificates of the authorities to trust (default: BALSA_CA)")
    .option("--cert <file>", "your own certificate (default: BALSA_CERT)")
    .option("--key <file>", "and its private key (default: BALSA_KEY)")
    .option("--json", "print answers and errors as JSON")
    .configureHelp({ showGlobalOptions: true, styleOptionDescription: withoutPreset })
    .configureOutput({
      writeOut: (text) => void terminal.write(text),
      // Asked for in JSON, the error is told as a whole in the end.
      writeErr: (text) => (isJson() ? undefined : terminal.tell(text.trimEnd())),
      outputError: (text, write) => write(`balsa: ${escapeControlsInLines(inPlainWords(text))}`),
      getOutHelpWidth: () => terminal.columns,
      getErrHelpWidth: () => terminal.columns,
      getOutHasColors: () => terminal.hasColour,
      getErrHasColors: () => terminal.hasColour,
    })
    .showHelpAfterError("(--help tells more)")
    .exitOverride()
    .addHelpText(
      "after",
      "\nExit codes: 0 done, 1 failed, 2 invalid, 3 not found, 4 a write may have been applied.",
    );

type Globals = ReturnType<ReturnType<typeof baseProgram>["opts"]>;

/** What `work` returns. **Errors**: `UsageError` for all that it throws. */
function understood<Result>(work: () => Result): Result {
  try {
    return work();
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error));
  }
}

/** What the files hold that the options name, or the environment. */
function certificatesOf(options: Globals, environment: Surroundings["environment"]) {
  const read = <Parsed>(
    name: "ca" | "cert" | "key",
    parse: (text: string, path: string) => Parsed,
  ) => {
    const path = options[name] ?? environment[`BALSA_${name.toUpperCase()}`]?.trim();
    if (!path) return null;
    const text = readPem(path);
    return { path, text, parsed: parse(text, path) };
  };
  const ca = read("ca", certificateIn);
  const cert = read("cert", certificateIn);
  const key = read("key", privateKeyIn);
  const shown = cert && key ? ownFirst(cert.text, cert.path, key.parsed) : cert?.text;
  return {
    ...(ca && { ca: ca.text }),
    ...(shown !== undefined && { cert: shown }),
    ...(key && { key: key.text }),
  };
}

/** Whether somebody has named nodes to ask. */
const hasEndpoints = ({ endpoints }: Globals, { environment }: Surroundings): boolean =>
  endpoints !== undefined || Boolean(environment.BALSA_ENDPOINTS);

function tellIgnored({ ignoredSettings, terminal }: Surroundings): void {
  for (const line of ignoredSettings?.() ?? []) terminal.tell(`balsa: warning: ${line}`);
}

function contextOf(
  options: Globals,
  surroundings: Surroundings,
  found = ENDPOINTS_DEFAULT,
): Context {
  const { endpoints, json, timeout } = options;
  const { environment, network, pause, signal, terminal, wallMs } = surroundings;
  const { holdUntilStopped, runCommand } = surroundings;
  const asked = endpoints ?? parseEndpoints(environment.BALSA_ENDPOINTS || found);
  // The user may have meant another cluster than that of the defaults.
  if (!hasEndpoints(options, surroundings) && !json) tellIgnored(surroundings);
  const clientOf = (...some: readonly string[]) =>
    understood(() =>
      createClient({
        ...certificatesOf(options, environment),
        // By the environment alone: a command line is seen by everybody on the machine.
        ...(environment.BALSA_TOKEN && { token: environment.BALSA_TOKEN }),
        endpoints: some,
        // Somebody waits for the command: without `--timeout` it soon reports that no node answers.
        ...(timeout === undefined
          ? { unreachableTimeoutMs: UNREACHABLE_MS_DEFAULT }
          : { timeoutMs: timeout }),
        surroundings: { ...network, readJson: readAnswer },
      }),
    );
  let client: Client | null = null;
  return {
    // Not every command asks a node, and some make the files that a client reads.
    get client() {
      client ??= clientOf(...asked);
      return client;
    },
    clientOf,
    timeoutMs: timeout,
    terminal,
    paint: paintFor(terminal),
    isJson: json === true,
    signal,
    wallMs,
    pause,
    holdUntilStopped,
    runCommand,
  };
}
