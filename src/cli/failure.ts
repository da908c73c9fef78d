/** What is said of a command that did not do what it was asked, and the exit code for it. */
import { CommanderError } from "@commander-js/extra-typings";
import { escapeControls } from "../base/control-characters";
import { type ClientError, isClientError } from "../client/index";
import { EXIT, type ExitCode, exitCodeOf, UsageError } from "./exit-codes";
import { withOptionHint } from "./habits";
import type { Terminal } from "./terminal";

/** Tells `error`, on standard error. What is asked for in JSON fails in JSON. */
export function tellFailure(error: unknown, isJson: boolean, terminal: Terminal): ExitCode {
  if (error instanceof CommanderError) {
    if (error.exitCode === 0) return EXIT.ok;
    // In words the library has said it already.
    if (isJson) terminal.tell(JSON.stringify({ code: "usage", detail: sentenceOf(error) }));
    return EXIT.usage;
  }
  if (isClientError(error)) {
    terminal.tell(
      isJson ? JSON.stringify(fieldsOf(error)) : `balsa: ${escapeControls(inWords(error))}`,
    );
    return exitCodeOf(error);
  }
  const detail = error instanceof Error ? error.message : String(error);
  const isUsage = error instanceof UsageError || error instanceof RangeError;
  const code = isUsage ? "usage" : "failed";
  terminal.tell(isJson ? JSON.stringify({ code, detail }) : `balsa: ${escapeControls(detail)}`);
  return isUsage ? EXIT.usage : EXIT.failed;
}

function sentenceOf({ code, message }: CommanderError): string {
  if (code === "commander.help") return "a command is missing; --help lists them";
  return inPlainWords(message);
}

/** An error of the library, in the style of all others: "--timeout 5: it is not a duration". */
export const inPlainWords = (text: string): string =>
  withOptionHint(text.replace(/^error: /, ""))
    .replace(/^option '(--[\w-]+)[^']*' argument '(.*)' is invalid\. /s, "$1 $2: ")
    .replace(/^command-argument value '(.*)' is invalid for argument '(.*?)'\. /s, "$2 $1: ")
    .replace(/Allowed choices are (.*)\./, "it is none of $1");

/** An error with the API's own names for its fields. The client's names are there, too. */
export function fieldsOf({ code, facts }: ClientError): Readonly<Record<string, unknown>> {
  const named = Object.entries(facts).map(([name, value]) => [
    name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
    value,
  ]);
  return { code, ...facts, ...Object.fromEntries(named) };
}

function inWords({ code, facts }: ClientError): string {
  const { idempotencyKey, outcome, retryable } = facts;
  // The client's option has another name here.
  const detail = facts.detail.replace("as `ca`", "with --ca or BALSA_CA");
  if (code === "unreachable") return `${detail}; is one running? balsa dev starts a cluster`;
  if (code === "unauthenticated") {
    const isCertificate = detail.includes("certificate");
    return `${detail}${isCertificate ? "; --cert and --key name yours" : ", in BALSA_TOKEN"}`;
  }
  if (outcome === "not_applied" && retryable) return `${detail}; nothing was changed`;
  if (outcome !== "unknown") return detail;
  if (idempotencyKey === undefined) return `${detail}; whether it was done is unknown`;
  return (
    `${detail}; whether it was applied is unknown: the same command with ` +
    `--idempotency-key ${idempotencyKey} finds out, and does it at most once`
  );
}
