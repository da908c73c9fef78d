/** Routes that report what holds the memory and the budgets of a node. */
import { Elysia } from "elysia";
import { USAGE_ITEMS_DEFAULT } from "../../../model/limits";
import { BUDGETS } from "../../../model/shares";
import type { BudgetReport, UsageReport } from "../../../model/usage";
import type { Service } from "../../service/service";
import { prefixFromText } from "../../service/validation";
import type { Replies } from "../http/replies";
import { callOptions, requestState } from "../http/requests";
import { toKeyFields } from "../keys/json";
import { anyProblems, Problem, responseJson } from "../schemas";
import { BudgetsAnswer, BudgetsQuery, UsageAnswer, UsageQuery } from "./usage-schemas";

const tags = ["Inspection"];

export const usageRoutes = (service: Service, replies: Replies) =>
  new Elysia({ normalize: false })
    .decorate(requestState)
    .get(
      "/v1/usage",
      async ({ credentials, query }) => {
        const { limit = USAGE_ITEMS_DEFAULT } = query;
        const prefix = prefixFromText(query.prefix ?? "");
        const request = { kind: "usage", prefix, limit, catchesUp: true } as const;
        const usage = await service.call(credentials, request, callOptions(query));
        return replies.json(usageJson(usage), { revision: usage.revision });
      },
      {
        query: UsageQuery,
        response: { 200: UsageAnswer, 429: Problem, ...anyProblems },
        detail: {
          summary: "Show what holds the memory and this node's budgets",
          description: "Scans the keys that the caller may read. It also works without a quorum.",
          tags,
        },
      },
    )
    .get(
      "/v1/usage/budgets",
      async ({ credentials, query: { limit = USAGE_ITEMS_DEFAULT } }) => {
        const report = await service.call(credentials, { kind: "budgets", limit }, callOptions({}));
        return replies.json(responseJson(BudgetsAnswer, budgetFields(report)));
      },
      {
        query: BudgetsQuery,
        response: { 200: BudgetsAnswer, ...anyProblems },
        detail: { summary: "Show who holds this node's budgets", tags },
      },
    );

const budgetFields = ({ budgets, node }: BudgetReport) => ({
  node,
  budgets: budgets.map((budget) => ({ ...budget, unit: BUDGETS[budget.name].unit })),
});

function usageJson(usage: UsageReport): string {
  const { quota } = usage;
  const prefixes = usage.prefixes.map((row) => {
    const { key, keyEncoding } = toKeyFields(row.prefix);
    return { ...row, prefix: key, ...(keyEncoding && { prefixEncoding: keyEncoding }) };
  });
  return responseJson(UsageAnswer, {
    ...usage,
    ...budgetFields(usage),
    quota: quota && { ...quota, bytes: quota.quotaBytes },
    prefixes,
  });
}
