/** The `usage` command, which shows what holds the memory and the budgets of the nodes. */

import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import { formatName } from "../../../base/control-characters";
import { formatBytes } from "../../../base/wording";
import {
  type BudgetsAnswer,
  type BudgetUsage,
  isClientError,
  type OwnerUsage,
  type PrefixUsage,
  type UsageAnswer,
} from "../../../client/index";
import { USAGE_ITEMS_DEFAULT, USAGE_ITEMS_MAX } from "../../../model/limits";
import { sideFolder } from "../../../model/queue/keys";
import { readPositive } from "../arguments";
import { type Context, printResult, type Run } from "../context";
import { withExamples } from "../examples";
import { escapeControls, formatKeyCount } from "../format";
import { type Column, renderTable } from "../table";

/** How long to wait for the budgets of the other nodes. */
const BUDGETS_TIMEOUT_MS = 1_000;
/** How many holders of a budget the table names. */
const HOLDERS_SHOWN = 3;

export function addUsage(program: CommandUnknownOpts, run: Run): void {
  const usage = program
    .command("usage")
    .description("show which prefixes and accounts hold the memory and the budgets")
    .argument("[prefix]", "measure only the keys with this prefix")
    .option(
      "--limit <count>",
      `prefixes and accounts to show, up to ${USAGE_ITEMS_MAX} (default: ${USAGE_ITEMS_DEFAULT})`,
      readPositive,
    )
    .action((prefix, { limit }) =>
      run(async (context) => {
        const { client, signal } = context;
        const result = await client.inspection.usage({ prefix, limit, signal });
        const others = await readOtherNodes(context, result.node, limit);
        return printResult(context, { ...result, other_nodes: others }, () =>
          render(result, others, context),
        );
      }),
    );
  withExamples(usage, ["balsa usage", "balsa usage jobs/ --limit 50", "balsa usage --json"]);
}

/** Every node has budgets of its own. A node that does not respond is reported and skipped. */
async function readOtherNodes(
  { client, createClientFor, signal, terminal }: Context,
  firstNode: number,
  limit: number | undefined,
): Promise<readonly BudgetsAnswer[]> {
  if (client.endpoints.length === 1) return [];
  const byNode = new Map<number, BudgetsAnswer>();
  const read = async (endpoint: string) => {
    const single = createClientFor(endpoint);
    const options = { limit, signal, timeoutMs: BUDGETS_TIMEOUT_MS };
    try {
      const response = await single.inspection.budgets(options);
      if (single.clusterId === client.clusterId) byNode.set(response.node, response);
      else terminal.printError(`balsa: ${endpoint} belongs to another cluster`);
    } catch (error) {
      if (!isClientError(error) || signal.aborted) throw error;
      terminal.printError(`balsa: no budgets from ${endpoint}: ${escapeControls(error.message)}`);
    }
  };
  await Promise.all(client.endpoints.map(read));
  byNode.delete(firstNode);
  return [...byNode.values()].sort((one, other) => one.node - other.node);
}

function render(usage: UsageAnswer, others: readonly BudgetsAnswer[], context: Context): string {
  const table = <Row>(rows: readonly Row[], columns: readonly Column<Row>[]): string[] =>
    rows.length === 0 ? [] : [renderTable(rows, columns, context)];
  const budgets = [usage, ...others]
    .sort((one, other) => one.node - other.node)
    .flatMap(({ budgets, node }) => budgets.map((budget) => ({ ...budget, node })))
    .filter(({ used }) => used > 0);
  const { prefixes, selected, total } = usage;
  const hasWriters = prefixes.some(({ writers }) => writers.length > 0);
  const note = `The prefixes cover ${selected.keys} of ${total.keys} keys.\n`;
  return [
    `${describeQuota(usage)}\n`,
    ...table(totalRows(usage), TOTAL_COLUMNS),
    ...table(prefixes, [...SIZE_COLUMNS, PREFIX_COLUMN, ...(hasWriters ? [WRITERS_COLUMN] : [])]),
    ...describeKeptJobs(usage),
    ...(selected.keys < total.keys ? [note] : []),
    ...table(usage.owners, OWNER_COLUMNS),
    ...(budgets.length > 0 ? table(budgets, BUDGET_COLUMNS) : ["All budgets are idle.\n"]),
  ].join("\n");
}

function describeQuota({ quota, total }: UsageAnswer): string {
  const dataBytes = total.key_bytes + total.lease_bytes + total.result_bytes;
  const uses = `The data uses ${formatBytes(dataBytes)}`;
  if (quota === null) return `${uses}. There is no memory quota.`;
  const share = `${Math.floor((100 * dataBytes) / quota.bytes)} %`;
  const effect = quota.state === "full" ? " Writes that add data are rejected." : "";
  return `${uses}, ${share} of the memory quota of ${formatBytes(quota.bytes)}.${effect}`;
}

function describeKeptJobs({ kept_jobs: kept }: UsageAnswer): string[] {
  if (kept.keys === 0) return [];
  const size = `${formatBytes(kept.key_bytes)} in ${formatKeyCount(kept.keys)}`;
  const command = (folder: string) => `balsa delete --prefix 'QUEUE${folder}'`;
  return [
    `Kept results of completed jobs and markers of once use ${size}.\n` +
      `To free results, lower the workers' keepMs, or run ${command(sideFolder("done"))}\n` +
      `To free markers, lower the producers' onceMs, or run ${command(sideFolder("once"))}\n`,
  ];
}

type TotalRow = readonly [what: string, count: string, bytes: number];

const totalRows = ({ total }: UsageAnswer): readonly TotalRow[] => [
  ["keys", `${total.keys}`, total.key_bytes],
  ["leases", `${total.leases}`, total.lease_bytes],
  ["sessions + cached results", `${total.sessions} + ${total.results}`, total.result_bytes],
  ["history", "", total.history_bytes],
];

const TOTAL_COLUMNS: readonly Column<TotalRow>[] = [
  { heading: "MEMORY", cell: ([what]) => what },
  { heading: "COUNT", cell: ([, count]) => count, isNumber: true },
  { heading: "SIZE", cell: ([, , bytes]) => formatBytes(bytes) },
];

const SIZE_COLUMNS: readonly Column<PrefixUsage>[] = [
  { heading: "SIZE", cell: ({ key_bytes }) => formatBytes(key_bytes), isNumber: true },
  { heading: "HISTORY", cell: ({ history_bytes }) => formatBytes(history_bytes), isNumber: true },
  { heading: "KEYS", cell: ({ keys }) => `${keys}`, isNumber: true },
];
const PREFIX_COLUMN: Column<PrefixUsage> = {
  heading: "PREFIX",
  cell: ({ prefix, prefix_encoding }) => (prefix_encoding ? `base64:${prefix}` : prefix),
};
const WRITERS_COLUMN: Column<PrefixUsage> = {
  heading: "WRITERS",
  cell: ({ writers }) => writers.map(formatName).join(" "),
};

/** A name with parentheses is quoted, so these labels cannot be mistaken for one. */
const holderName = ({ kind, name }: Pick<OwnerUsage, "kind" | "name">): string =>
  name !== null ? formatName(name) : kind === "others" ? "(others)" : "(no account)";

const OWNER_COLUMNS: readonly Column<OwnerUsage>[] = [
  { heading: "ACCOUNT", cell: holderName },
  { heading: "LEASES", cell: ({ leases }) => `${leases}`, isNumber: true },
  { heading: "SESSIONS", cell: ({ sessions }) => `${sessions}`, isNumber: true },
  { heading: "RESULTS", cell: ({ results }) => `${results}`, isNumber: true },
  { heading: "SIZE", cell: (row) => formatBytes(row.lease_bytes + row.result_bytes) },
];

const formatAmount = ({ unit }: BudgetUsage, amount: number): string =>
  unit === "bytes" ? formatBytes(amount) : `${amount}`;

function formatHolders(budget: BudgetUsage): string {
  const shown = budget.holders
    .slice(0, HOLDERS_SHOWN)
    .map((holder) => `${holderName(holder)} ${formatAmount(budget, holder.amount)}`);
  return [...shown, ...(budget.holders.length > HOLDERS_SHOWN ? ["…"] : [])].join(", ");
}

const BUDGET_COLUMNS: readonly Column<BudgetUsage & { readonly node: number }>[] = [
  { heading: "NODE", cell: ({ node }) => `${node}`, isNumber: true },
  { heading: "BUDGET", cell: ({ name }) => name },
  { heading: "USED", cell: (row) => formatAmount(row, row.used), isNumber: true },
  { heading: "LIMIT", cell: (row) => formatAmount(row, row.capacity), isNumber: true },
  { heading: "HELD BY", cell: formatHolders },
];
