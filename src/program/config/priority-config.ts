/** Parses `--leader-priority`. */
import { isNodeName } from "../../model/enrollment";
import { LEADER_PRIORITY } from "../../model/leader-priority";
import type { NodeId } from "../../model/types";
import { badFlag, type Flag, flag, parseId } from "./flags";

const { max, min } = LEADER_PRIORITY;

export const PRIORITY_FLAG: Flag = flag(
  "leader-priority",
  `${LEADER_PRIORITY.default}`,
  `${min} to ${max}, or a=80,b=80 by name or id; the highest should lead`,
  "A node that is not listed has the default. See " +
    "[Leader priority](../operations/sites.md#keep-the-leader-near-your-applications).",
);

export interface PriorityConfig {
  readonly leaderPriority: number;
  /** The names and IDs that the flag lists. */
  readonly prioritizedNodes: readonly string[];
}

/** `own` is this node's name, or its ID if it has none. Throws `bad_flag`. */
export function readPriority(text: string | undefined, own: NodeId | string): PriorityConfig {
  if (text === undefined || !/[=,]/.test(text)) {
    const leaderPriority = text === undefined ? LEADER_PRIORITY.default : readNumber(text);
    return { leaderPriority, prioritizedNodes: [] };
  }
  const listed = new Map<string, number>();
  for (const entry of text.split(",")) {
    const [node = "", value, ...rest] = entry.split("=").map((part) => part.trim().toLowerCase());
    if (!value || rest.length > 0 || (!isNodeName(node) && parseId(node) === null)) {
      const found = entry.trim() === "" ? "an extra comma" : JSON.stringify(entry);
      throw badFlag(`--leader-priority has ${found}: use one number, or a list such as a=80,b=80`);
    }
    if (listed.has(node)) throw badFlag(`--leader-priority lists ${node} twice`);
    listed.set(node, readNumber(value));
  }
  const leaderPriority = listed.get(`${own}`) ?? LEADER_PRIORITY.default;
  return { leaderPriority, prioritizedNodes: [...listed.keys()] };
}

function readNumber(text: string): number {
  const priority = /^[0-9]+$/.test(text.trim()) ? Number(text) : 0;
  if (priority >= min && priority <= max) return priority;
  throw badFlag(
    `--leader-priority ${JSON.stringify(text)} is not an integer from ${min} to ${max}`,
  );
}
