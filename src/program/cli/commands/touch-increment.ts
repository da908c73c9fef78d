/** The `touch` and `increment` commands, which change a key without sending its value. */
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import { readDuration, readInteger } from "../arguments";
import { printResult, type Run } from "../context";
import { withExamples } from "../examples";
import { formatAge } from "../format";
import { idempotencyKey, reportNotFound } from "./keys";

export function addTouch(program: CommandUnknownOpts, run: Run): void {
  const touch = program
    .command("touch")
    .description("give a key a new TTL, without changing its value")
    .argument("<key>")
    .requiredOption("--ttl <duration>", "delete the key after this time", readDuration)
    .addOption(idempotencyKey())
    .action((key, { ttl: ttlMs, ...options }) =>
      run(async (context) => {
        const { client, signal } = context;
        const touched = await client.touch(key, { ...options, signal, ttlMs });
        if (!touched) return reportNotFound(context, key);
        return printResult(context, { key, touched }, () => `expires in ${formatAge(ttlMs)}\n`);
      }),
    );
  withExamples(touch, ["balsa touch sessions/a --ttl 30m"]);
}

export function addIncrement(program: CommandUnknownOpts, run: Run): void {
  const increment = program
    .command("increment")
    .description("add to a counter atomically and print its new value; a missing key counts as 0")
    .argument("<key>")
    .option("--by <integer>", "the amount, which may be negative (default: 1)", readInteger)
    .option("--ttl <duration>", "the TTL of the key, if this command creates it", readDuration)
    .addOption(idempotencyKey())
    .action((key, { ttl: ttlMs, ...options }) =>
      run(async (context) => {
        const { client, signal } = context;
        const value = await client.increment(key, { ...options, signal, ttlMs });
        return printResult(context, { key, value }, () => `${value}\n`);
      }),
    );
  withExamples(increment, [
    "balsa increment visits",
    "balsa increment stock/7 --by -2",
    "balsa increment calls/ann --ttl 1m",
  ]);
}
