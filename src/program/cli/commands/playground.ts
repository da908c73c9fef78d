/** The `playground` command, which serves the Raft playground without a cluster. */
import { once } from "node:events";
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import { readPort } from "../arguments";
import { printResult, type Run } from "../context";
import { withExamples } from "../examples";

export interface PlaygroundServer {
  readonly url: string;
  readonly openInBrowser: () => void;
  readonly stop: () => Promise<void>;
}

/** The default is fixed, so that links to a run still work after a restart. */
const PORT_DEFAULT = 8090;

export function addPlayground(
  program: CommandUnknownOpts,
  serve: (port: number) => Promise<PlaygroundServer>,
  run: Run,
): void {
  const playground = program
    .command("playground")
    .description("learn Raft with a simulated cluster in your browser; needs no nodes")
    .option("--port <port>", "the port on 127.0.0.1", readPort, PORT_DEFAULT)
    .option("--no-open", "print the URL without opening a browser")
    .action(({ open, port }) =>
      run(async (context) => {
        const { signal } = context;
        context.trapStopSignals();
        const { openInBrowser, stop, url } = await serve(port);
        await printResult(context, { url }, () => `playground ${url}\nPress Ctrl-C to stop.\n`);
        if (open && !context.isJson) openInBrowser();
        if (!signal.aborted) await once(signal, "abort");
        await stop();
        return undefined;
      }),
    );
  withExamples(playground, ["balsa playground", "balsa playground --port 9000 --no-open"]);
}
