/** The exit codes of the CLI. Scripts depend on them, so they must not change. */
import type { ClientError } from "../../client/index";

export const EXIT = {
  ok: 0,
  failed: 1,
  usage: 2,
  notFound: 3,
  /** A write that may or may not have happened. */
  unknownOutcome: 4,
} as const;

export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

export function errorToExitCode({ code, facts }: ClientError): ExitCode {
  if (facts.outcome === "unknown") return EXIT.unknownOutcome;
  if (code === "invalid_request" || code === "too_large") return EXIT.usage;
  return /(^|_)not_found$/.test(code) ? EXIT.notFound : EXIT.failed;
}

/** The command line is invalid. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}
