/** Runs `export`, `import` and `rollback` on a queue in a simulated cluster. */
import { Command } from "@commander-js/extra-typings";
import { UnrecoverableError } from "../../../src/client";
import { addExport } from "../../../src/program/cli/commands/export";
import { addImport } from "../../../src/program/cli/commands/import";
import { addRollback } from "../../../src/program/cli/commands/rollback";
import { startBalsa, type TestBalsa } from "../../../src/simulation/testing";

/** The cluster that `begin` has started last. The test must close it. */
export let balsa: TestBalsa;

export const HOUR_MS = 3_600_000;
export const untilAborted = (signal) =>
  new Promise((resolve) => signal.addEventListener("abort", resolve));
export const jobs = (name: string, count: number, delayMs = 0) =>
  Array.from({ length: count }, (_, at) => ({ id: `${name}/${count - at}`, value: at, delayMs }));

/** Runs a command with `--json`. `wrapTxn` intercepts its transactions. */
export async function command(
  args: string[],
  { input = "", wrapTxn = (send, txn) => send(txn) } = {},
) {
  const { client } = balsa;
  let [out, code] = ["", 0];
  const context = {
    client: {
      page: (options) => client.page(options),
      list: (options) => client.list(options),
      watch: (options) => client.watch(options),
      txn: (txn, options) => wrapTxn((sent) => client.txn(sent, options), txn),
    },
    terminal: {
      write: async (text) => {
        out += text;
      },
      printError: () => {},
      readInput: async () => Buffer.from(input),
    },
    isJson: true,
    signal: new AbortController().signal,
    wallMs: () => balsa.now(),
  };
  const program = new Command();
  for (const add of [addExport, addImport, addRollback]) {
    add(program, async (body) => {
      code = (await body(context)) ?? 0;
    });
  }
  await program.parseAsync(args, { from: "user" });
  return { code, out };
}

/** Makes a mistake, and returns the commands that undo it. */
export async function mistake(make = () => balsa.client.deletePrefix("mail/")) {
  const { out: input } = await command(["export", "mail/"]);
  const { revision } = await make();
  const span = ["--to-revision", `${revision - 1}`, "--from-revision", `${revision}`];
  return {
    import: (options = {}) => command(["import"], { input, ...options }),
    rollback: (options = {}) =>
      command(["rollback", "--prefix", "mail/", ...span, "--yes"], options),
  };
}

export async function begin(options = {}) {
  balsa = await startBalsa({ nodes: 1, ...options });
  return balsa.client.queue("mail");
}

export async function addDeadLetter(queue, id: string) {
  await queue.add("old", { id });
  const fail = () => Promise.reject(new UnrecoverableError("no address"));
  const worker = await queue.work(fail, { onEvent: () => {} });
  await balsa.advance(1_000);
  await worker.close();
}
