/** The `watch` command. */
import { type CommandUnknownOpts, Option } from "@commander-js/extra-typings";
import { escapeControls } from "../../../base/control-characters";
import type { WatchedChange, WatchedRevision } from "../../../client/index";
import { readPositive } from "../arguments";
import { type Context, createOutageReporter, type Run } from "../context";
import { withExamples } from "../examples";
import { UsageError } from "../exit-codes";
import { formatKey } from "../format";
import { keysAndPrefixes, prefixOption } from "../prefix-option";
import { formatValueCell, toJson } from "../values";

export function addWatch(program: CommandUnknownOpts, run: Run): void {
  const watch = program
    .command("watch")
    .description("follow the changes of keys until Ctrl-C")
    .argument("[key...]", "keys to watch")
    .addOption(prefixOption("all keys with this prefix; may be repeated"))
    .option("--from <revision>", "start at this revision, unless it is compacted", readPositive)
    .addOption(new Option("--initial", "print the current keys first").conflicts("from"))
    .action((args, { from, initial, prefix: option }) =>
      run(async (context) => {
        const { keys: key, prefixes: prefix } = keysAndPrefixes(args, option);
        if (key.length + prefix.length === 0) throw new UsageError("specify a key or --prefix");
        const { client, signal } = context;
        const { onConnected, onLost } = createOutageReporter(context, "the watch");
        const options = { key, prefix, from, initial, signal, onLost, progress: true };
        for await (const revision of client.watch(options)) {
          // With `--initial`, several changes to a key may be merged into one.
          onConnected(initial ? "" : ", and no change is missing");
          if (revision.events.length > 0) await printRevision(context, revision);
        }
        return undefined;
      }),
    );
  withExamples(watch, [
    "balsa watch name",
    "balsa watch --prefix jobs/ --from 7",
    "balsa watch --prefix services/ --initial",
    "balsa watch name --json | jq .events[0].value",
  ]);
}

/** Prints one line per revision in JSON, and otherwise one line per change. */
async function printRevision(
  { isJson, paint, terminal }: Context,
  watched: WatchedRevision,
): Promise<void> {
  const { events, revision } = watched;
  const formatChange = (change: WatchedChange) => {
    const value = change.type === "set" ? formatValueCell(change.value) : paint("dim", "(deleted)");
    return `${revision}  ${escapeControls(formatKey(change))}  ${value}\n`;
  };
  await terminal.write(isJson ? `${toJson(watched)}\n` : events.map(formatChange).join(""));
}
