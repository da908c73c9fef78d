/** Describes the error of a job, for the command line and the dashboard. */
import type { ErrorSummary, Failure } from "../../model/queue/failures";

function describeError({ code, message, name }: ErrorSummary): string {
  const text = name === undefined || name === message ? message : `${name}: ${message}`;
  return code === undefined ? text : `${text} (${code})`;
}

/** Returns a dead letter's error, stack and causes as lines of text. They are not escaped. */
export function describeFailure(letter: Failure): string {
  const { causes = [], error, name, stack = "" } = letter;
  // Most runtimes start a stack with the name and the message.
  const frames = `${stack}`.replace(`${name}: ${error}\n`, "");
  return [
    describeError({ ...letter, message: error }),
    ...(frames === "" ? [] : [frames]),
    ...causes.map((cause) => `caused by ${describeError(Object(cause))}`),
  ].join("\n");
}
