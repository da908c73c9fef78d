/** Lists all budgets of a node. */
import type { BudgetUsage } from "../../model/shares";
import type { NodeParts } from "../node-parts";

type Parts = Pick<
  NodeParts,
  "admission" | "downloads" | "proposals" | "reads" | "streams" | "watches"
>;

export const listBudgets = ({
  admission,
  downloads,
  proposals,
  reads,
  streams,
  watches,
}: Parts): readonly BudgetUsage[] => [
  proposals.usage("writes"),
  reads.usage("reads"),
  admission.mediumBodies.memory.usage(),
  reads.mediumResponses.memory.usage(),
  admission.largeBodies.memory.usage(),
  reads.responses.memory.usage(),
  watches.slots.usage(),
  watches.memory.usage(),
  ...streams.usage(),
  ...downloads.usage(),
];
