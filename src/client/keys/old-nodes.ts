import { LEVEL_MAX } from "../../model/levels";
import type { Calls } from "../calls/calls";
import { BalsaError, isClientError } from "../model/errors";

/**
 * Returns `not_enabled` if a request for a feature of the newest level has failed because the node
 * is too old to know it. Returns any other error unchanged.
 */
export function explainOldNode<Thrown>(
  calls: Calls,
  error: Thrown,
  feature: "job queues" | "rate limits" = "job queues",
): Thrown {
  if (!isClientError(error)) return error;
  const { code, facts } = error;
  const level = calls.supportOf(facts.endpoint).announcement?.level ?? LEVEL_MAX;
  const isUnknownRoute = code === "not_found" || code === "method_not_allowed";
  if (!isUnknownRoute && !(code === "invalid_request" && level < LEVEL_MAX)) return error;
  const detail =
    `${feature} need cluster level ${LEVEL_MAX}: ` +
    `upgrade all nodes before their clients (${facts.detail})`;
  return new BalsaError("not_enabled", { ...facts, detail }) as Thrown;
}
