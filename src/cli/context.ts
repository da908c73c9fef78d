/** What a command works with. */

import { escapeControls } from "../base/control-characters";
import type { Client } from "../client/index";
import type { ChildOptions } from "./child";
import type { Paint, Terminal } from "./terminal";
import { toJson } from "./values";

export interface Context {
  /** Asks the endpoints that the command line names. */
  readonly client: Client;
  /** Asks one of them alone. */
  readonly clientOf: (endpoint: string) => Client;
  /** What `--timeout` says. */
  readonly timeoutMs: number | undefined;
  readonly terminal: Terminal;
  readonly paint: Paint;
  /** Whether answers are told in JSON. */
  readonly isJson: boolean;
  /** Aborted when a person has had enough: Ctrl-C. */
  readonly signal: AbortSignal;
  /** Ms since the epoch. */
  readonly wallMs: () => number;
  /** Resolves after `delayMs`, or at once when the signal is aborted. */
  readonly pause: (delayMs: number) => Promise<void>;
  /** From here on SIGTERM and SIGHUP abort the signal, too, so that nothing held is left behind. */
  readonly holdUntilStopped: () => void;
  /** Runs another program, which gets the signals meanwhile; resolves to its exit code. */
  readonly runCommand: (command: readonly string[], options: ChildOptions) => Promise<number>;
}

/** What a command does; it ends with 0 where it does not say otherwise. */
export type Work = (context: Context) => Promise<number | undefined>;

/** Does a command's work, once the line is understood. */
export type Run = (work: Work) => Promise<void>;

/** Tells an answer: in JSON as it came, or in the words of `told` for people. */
export async function say(
  { isJson, terminal }: Context,
  answer: unknown,
  told: () => string,
): Promise<undefined> {
  await terminal.write(isJson ? `${toJson(answer)}\n` : told());
}

/** Tells an outage of `what` once, however often the client tries to go on, and so its end. */
export function outageTeller({ paint, terminal }: Context, what: string) {
  let isLost = false;
  const note = (text: string) => terminal.tell(paint("dim", `balsa: ${escapeControls(text)}`));
  return {
    onLost: (reason: string) => {
      if (!isLost) note(`${reason}; ${what} goes on when a node answers`);
      isLost = true;
    },
    onHeard: (more = "") => {
      if (isLost) note(`${what} goes on${more}`);
      isLost = false;
    },
  };
}
