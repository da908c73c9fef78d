/** lock, elect: a command that runs while this process holds something alone. */
import { hostname } from "node:os";
import { type Command, type CommandUnknownOpts, Option } from "@commander-js/extra-typings";
import { escapeControls } from "../../base/control-characters";
import { isClientError, type Leader, type Work } from "../../client/index";
import { readDuration, readExitCode, readWait } from "../arguments";
import { type Context, outageTeller, type Run } from "../context";
import { withExamples } from "../examples";
import { EXIT } from "../exit-codes";
import { tellFailure } from "../failure";
import { shownValue, toJson } from "../values";
import { shownKey } from "../wording";

/** Adds them to `program`. */
export function addLockCommands(program: CommandUnknownOpts, run: Run): void {
  const lock = withHolding(
    program
      .command("lock")
      .description("run a command while nobody else holds a lock")
      .argument("<name>")
      .argument("<command...>", "the command, behind --"),
  ).action((name, command, options) =>
    run((context) => hold(context, { kind: "lock", name, command, ...options })),
  );
  withExamples(lock, [
    "balsa lock backup -- ./backup.sh",
    "balsa lock backup --wait 0ms --conflict-code 5 -- ./backup.sh",
  ]);
  const elect = withHolding(
    program
      .command("elect")
      .description("run a command while this one leads, or follow who does")
      .argument("<name>")
      .argument("[command...]", "the command, behind --; without one the leaders are told"),
  ).action((name, command, options) =>
    run((context) =>
      command.length === 0
        ? followLeaders(context, name)
        : hold(context, { kind: "elect", name, command, ...options }),
    ),
  );
  withExamples(elect, ["balsa elect scheduler -- ./scheduler", "balsa elect scheduler"]);
}

/** Their options are the same: what differs is the word. */
const withHolding = <Args extends unknown[]>(command: Command<Args>) =>
  command
    .option("--ttl <duration>", "how long it outlives a crash (default: 10s)", readDuration)
    .option("--wait <duration>", "how long to wait; 0ms tries once (default: for ever)", readWait)
    .option("--value <text>", "what others are told of the holder (default: host and process)")
    .addOption(
      new Option(
        "--conflict-code <code>",
        "the exit code if another one holds it (default: 1)",
      ).argParser(readExitCode),
    );

interface Holding {
  readonly kind: "lock" | "elect";
  readonly name: string;
  readonly command: readonly string[];
  readonly conflictCode?: number;
  readonly ttl?: number;
  readonly value?: string;
  readonly wait?: number;
}

/** Ends with the exit code of the command, which is ended when the lock is lost. */
async function hold(context: Context, holding: Holding): Promise<number> {
  const { client, isJson, runCommand, signal, terminal } = context;
  const { command, conflictCode, kind, name, ttl, wait } = holding;
  const { value = `${hostname()} ${process.pid}` } = holding;
  const onLeftovers = (pids: readonly number[]) => {
    const detail =
      `terminating what the command left running (process ${pids.join(", ")}); ` +
      "start a process with setsid or nohup to keep it";
    terminal.tell(isJson ? JSON.stringify({ warning: detail }) : `balsa: ${detail}`);
  };
  const work: Work<number> = (token, lost, key, lease) => {
    const variables = { BALSA_LOCK_KEY: key, BALSA_LOCK_TOKEN: `${token}` };
    const remainingMs = () => lease.remainingMs();
    return runCommand(command, { signal: lost, variables, remainingMs, onLeftovers });
  };
  const options = {
    signal,
    value,
    ...(ttl !== undefined && { ttlMs: ttl }),
    ...(wait !== undefined && { waitMs: wait }),
  };
  context.holdUntilStopped();
  try {
    return await client[kind](name, work, options);
  } catch (error) {
    if (signal.aborted) return EXIT.failed;
    if (!isClientError(error, "lock_held") && !isClientError(error, "lease_not_found")) throw error;
    tellFailure(error, isJson, terminal);
    return error.code === "lock_held" ? (conflictCode ?? EXIT.failed) : EXIT.failed;
  }
}

async function followLeaders(context: Context, name: string) {
  const { client, isJson, signal, terminal } = context;
  const { onHeard, onLost } = outageTeller(context, "this command");
  const inWords = (leader: Leader | null) =>
    leader === null
      ? "nobody leads"
      : `${leader.token}  ${escapeControls(shownKey(leader))}  ${shownValue(leader.value)}`;
  for await (const leader of client.leaders(name, { onLost, signal })) {
    onHeard();
    await terminal.write(`${isJson ? toJson(leader) : inWords(leader)}\n`);
  }
  return EXIT.ok;
}
