/** watch: changes of keys as they happen. */
import { type CommandUnknownOpts, Option } from "@commander-js/extra-typings";
import { escapeControls } from "../../base/control-characters";
import type { WatchedChange, WatchedRevision } from "../../client/index";
import { readPositive } from "../arguments";
import { type Context, outageTeller, type Run } from "../context";
import { withExamples } from "../examples";
import { UsageError } from "../exit-codes";
import { keysAndPrefixes, prefixOption } from "../prefix-option";
import { shownValue, toJson } from "../values";
import { shownKey } from "../wording";

/** Adds it to `program`. */
export function addWatch(program: CommandUnknownOpts, run: Run): void {
  const watch = program
    .command("watch")
    .description("follow the changes of keys until Ctrl-C")
    .argument("[key...]", "keys to watch")
    .addOption(prefixOption("all keys with this prefix; may be repeated"))
    .option("--from <revision>", "begin with this revision, if it is kept", readPositive)
    .addOption(new Option("--initial", "first tell the keys as they are").conflicts("from"))
    .action((args, { from, initial, prefix: option }) =>
      run(async (context) => {
        const { keys: key, prefixes: prefix } = keysAndPrefixes(args, option);
        if (key.length + prefix.length === 0) throw new UsageError("name a key, or a --prefix");
        const { client, signal } = context;
        const { onHeard, onLost } = outageTeller(context, "the watch");
        const asked = { key, prefix, from, initial, signal, onLost, progress: true };
        for await (const revision of client.watch(asked)) {
          // With the state, several changes of a key may be told as one.
          onHeard(initial ? "" : ", and no change is missing");
          if (revision.events.length > 0) await tell(context, revision);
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

/** In JSON a line for each revision, else for each change. */
async function tell({ isJson, paint, terminal }: Context, told: WatchedRevision): Promise<void> {
  const { events, revision } = told;
  const lineOf = (change: WatchedChange) => {
    const value = change.type === "set" ? shownValue(change.value) : paint("dim", "(deleted)");
    return `${revision}  ${escapeControls(shownKey(change))}  ${value}\n`;
  };
  await terminal.write(isJson ? `${toJson(told)}\n` : events.map(lineOf).join(""));
}
