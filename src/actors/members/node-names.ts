/** Shows the names of nodes in diagnostic messages, which are composed with node IDs. */
import { RequestError, type RequestErrorCode } from "../../model/errors";
import { replaceNodeIds } from "../../model/node-mentions";
import { type Configuration, membersOf } from "../../model/types";
import type { Logger } from "../runtime/logger";

/** Replaces "node 5" with "node c", and "nodes 1 and 5" with "nodes a and c". */
export const withNodeNames = (message: string, configuration: Configuration): string =>
  replaceNodeIds(message, (id) => membersOf(configuration).find((each) => each.id === id)?.name);

/** The facts of a log line that are phrases. The others are data, and keep their IDs. */
const PHRASE_FACTS: readonly string[] = ["cause", "detail"];

/** Returns a logger that names the nodes. `configuration` returns undefined before the start. */
export function namingLogger(
  logger: Logger,
  configuration: () => Configuration | undefined,
): Logger {
  return (level, message, facts) => {
    const current = configuration();
    if (current === undefined) return logger(level, message, facts);
    const named = Object.entries(facts ?? {}).map(([key, value]) => [
      key,
      PHRASE_FACTS.includes(key) && typeof value === "string"
        ? withNodeNames(value, current)
        : value,
    ]);
    logger(level, withNodeNames(message, current), facts && Object.fromEntries(named));
  };
}

/** The errors that describe the cluster. The others can quote a user's text, such as a key. */
const CLUSTER_ERRORS: ReadonlySet<RequestErrorCode> = new Set([
  "membership_conflict",
  "no_leader",
  "not_enabled",
  "out_of_space",
  "outcome_unknown",
  "timeout",
]);

/** Returns the error with names in its detail. */
export function errorWithNodeNames(
  error: RequestError,
  configuration: Configuration,
): RequestError {
  const { code, facts } = error;
  if (!CLUSTER_ERRORS.has(code)) return error;
  const detail = withNodeNames(facts.detail, configuration);
  return detail === facts.detail ? error : new RequestError(code, { ...facts, detail });
}
