/** The `compact` command. */
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import { readPositive } from "../arguments";
import { printResult, type Run } from "../context";
import { withExamples } from "../examples";

export function addCompact(program: CommandUnknownOpts, run: Run): void {
  const compact = program
    .command("compact")
    .description("delete history older than a revision")
    .argument("<revision>", "the oldest revision to keep", readPositive)
    .action((revision) =>
      run(async (context) => {
        const { client, signal } = context;
        const result = await client.compact(revision, { signal });
        return printResult(
          context,
          result,
          () => `compacted history before revision ${revision}\n`,
        );
      }),
    );
  withExamples(compact, ["balsa compact 900"]);
}
