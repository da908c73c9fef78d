/** Where a command speaks and listens. */
import { once } from "node:events";
import { writeSync } from "node:fs";
import { createInterface } from "node:readline/promises";
import { addAbortSignal, Writable } from "node:stream";
import { isatty } from "node:tty";
import { styleText } from "node:util";
import { escapeControlsInLines } from "../base/control-characters";
import { EXIT } from "./exit-codes";

export interface Terminal {
  /** Whether a person reads standard output: then it is aligned, coloured and cut to the width. */
  readonly isInteractive: boolean;
  readonly hasColour: boolean;
  /** Of a line. Asked anew each time: windows change their size. */
  readonly columns: number;
  readonly rows: number;
  /** To standard output; resolves when more may come. */
  write(said: string | Uint8Array): Promise<void>;
  /** A line to standard error: what is no result. */
  tell(line: string): void;
  /** All of standard input. */
  readInput(): Promise<Uint8Array<ArrayBuffer>>;
  /** What a person types unseen behind `question`; null where standard input is no terminal. */
  askUnseen(question: string): Promise<string | null>;
}

type Format = Parameters<typeof styleText>[0];

/** Says what a text is; on a terminal without colour it stays as it is. */
export type Paint = (format: Format, text: string) => string;

/** Colour, where the terminal has any. */
export const paintFor = ({ hasColour }: Terminal): Paint =>
  hasColour
    ? (format, text) => styleText(format, text, { validateStream: false })
    : (_, text) => text;

const ESCAPE = "\u001b";
/** What `balsa` itself sends: bold, dim and colours, and the redrawing of `status --watch`. */
const OWN_SEQUENCE = new RegExp(`(${ESCAPE}\\[(?:(?:[012]|22|3[1-79])m|[HJK]|2J))`);

/**
 * Escapes every control character that `balsa` does not use itself, on standard error and on an
 * interactive standard output. Commands escape keys, values and messages completely; this guards
 * all other text, such as JSON and names.
 */
export function withControlsEscaped(terminal: Terminal): Terminal {
  const escaped = (text: string) =>
    text
      .split(OWN_SEQUENCE)
      .map((part, index) => (index % 2 === 0 ? escapeControlsInLines(part) : part))
      .join("");
  return {
    isInteractive: terminal.isInteractive,
    hasColour: terminal.hasColour,
    get columns() {
      return terminal.columns;
    },
    get rows() {
      return terminal.rows;
    },
    write: (said) =>
      terminal.write(terminal.isInteractive && typeof said === "string" ? escaped(said) : said),
    tell: (line) => terminal.tell(escaped(line)),
    readInput: () => terminal.readInput(),
    askUnseen: (question) => terminal.askUnseen(escapeControlsInLines(question)),
  };
}

/** What a pipe has instead of a width. */
const COLUMNS_DEFAULT = 80;
const ROWS_DEFAULT = 24;

/** The terminal, or whatever stands in for it, that this process was given. */
export function processTerminal(environment: NodeJS.ProcessEnv, signal: AbortSignal): Terminal {
  // Not before anything is said: a node, which says nothing here, is not to end so.
  const speakWith = (stream: NodeJS.WriteStream): NodeJS.WriteStream =>
    stream.listenerCount("error") > 0 ? stream : stream.on("error", endSpeechless);
  const isInteractive = isatty(1);
  const forbidsColour = (environment.NO_COLOR ?? "") !== "" || environment.TERM === "dumb";
  // The streams are opened on first use: that makes pipes non-blocking for other programs too.
  return {
    isInteractive,
    hasColour: isInteractive && !forbidsColour,
    get columns() {
      return process.stdout.columns || COLUMNS_DEFAULT;
    },
    get rows() {
      return process.stdout.rows || ROWS_DEFAULT;
    },
    async write(said) {
      if (!speakWith(process.stdout).write(said)) await once(process.stdout, "drain");
    },
    tell: (line) => {
      speakWith(process.stderr).write(`${line}\n`);
    },
    async readInput() {
      const chunks: Uint8Array[] = [];
      for await (const chunk of addAbortSignal(signal, process.stdin)) chunks.push(chunk);
      return new Uint8Array(Buffer.concat(chunks));
    },
    async askUnseen(question) {
      if (!process.stdin.isTTY) return null;
      speakWith(process.stderr).write(question);
      const output = new Writable({ write: (_, __, done) => done() });
      const line = createInterface({ input: process.stdin, output, terminal: true });
      // While readline reads keys one by one, Ctrl-C is one of them and sends no signal by itself.
      line.on("SIGINT", () => process.kill(process.pid, "SIGINT"));
      try {
        return await line.question("", { signal });
      } finally {
        line.close();
        process.stderr.write("\n");
      }
    },
  };
}

/** Nobody reads any more, as `balsa list | head` has it: that is no failure. */
function endSpeechless({ code, message }: NodeJS.ErrnoException): never {
  if (code === "EPIPE") process.exit(EXIT.ok);
  try {
    writeSync(process.stderr.fd, `balsa: cannot write what was asked for: ${message}\n`);
  } finally {
    process.exit(EXIT.failed);
  }
}
