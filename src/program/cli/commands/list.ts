/** The `list` command. It prints page by page, so that it works for a store of any size. */
import { type CommandUnknownOpts, Option } from "@commander-js/extra-typings";
import { escapeControls } from "../../../base/control-characters";
import type { ListedKey, ListOptions } from "../../../client/index";
import { readPositive } from "../arguments";
import { type Context, printResult, type Run } from "../context";
import { withExamples } from "../examples";
import { formatAge, formatKey } from "../format";
import { keyOrPrefix, prefixOption } from "../prefix-option";
import { type Column, renderTable } from "../table";
import { formatValueCell, toJson } from "../values";

export function addList(program: CommandUnknownOpts, run: Run): void {
  const list = program
    .command("list")
    .description("list keys in byte order")
    .argument("[prefix]", "only keys with this prefix")
    .option("--start <key>", "only keys from this one on")
    .option("--end <key>", "only keys before this one")
    .option("--reverse", "list in descending order; --start remains the lower bound")
    .addOption(new Option("--count", "print only the number of keys").conflicts("limit"))
    .option("--keys-only", "print keys without values, one per line")
    .option("--stale", "read one node's local state, which may be out of date")
    .option("--revision <revision>", "list the keys at this revision", readPositive)
    .option("--limit <count>", "at most this many keys (default: all)", readPositive)
    .addOption(prefixOption("only keys with this prefix"))
    .action((arg, { count, prefix: option, ...options }) =>
      run((context) => {
        const isAll = arg === undefined && option === undefined;
        const prefix = isAll ? undefined : keyOrPrefix(arg, option).text;
        return count ? countKeys(context, prefix, options) : listKeys(context, prefix, options);
      }),
    );
  withExamples(list, [
    "balsa list",
    "balsa list img/ --keys-only",
    "balsa list logs/ --reverse --limit 10",
    "balsa list --start a --end n --count",
    "balsa list --json | jq .items",
  ]);
}

interface ListFlags {
  readonly keysOnly?: true;
  readonly limit?: number;
  readonly revision?: number;
  readonly stale?: true;
  readonly start?: string;
  readonly end?: string;
  readonly reverse?: true;
}

const toRange = ({ signal }: Context, { end, revision, stale, start }: ListFlags) => ({
  consistency: stale && ("stale" as const),
  end,
  revision,
  signal,
  start,
});

async function countKeys(context: Context, prefix: string | undefined, flags: ListFlags) {
  const count = await context.client.count(prefix, toRange(context, flags));
  return printResult(context, { count }, () => `${count}\n`);
}

/** Prints the keys with `prefix`, for `list` and `get --prefix`. */
export function listKeys(
  context: Context,
  prefix: string | undefined,
  flags: ListFlags,
): Promise<undefined> {
  const { keysOnly, limit, reverse } = flags;
  const listOptions = { ...toRange(context, flags), keysOnly, prefix, reverse };
  const pages = readPages(context, listOptions, limit ?? Number.POSITIVE_INFINITY);
  return context.isJson ? printJson(context, pages) : printRows(context, pages, listOptions);
}

/** The maximum page size of the API. */
const PAGE_ITEMS_MAX = 1_000;

async function* readPages({ client }: Context, listOptions: ListOptions, limit: number) {
  let remaining = limit;
  let cursor: string | null = null;
  do {
    const at: { readonly cursor?: string } = cursor === null ? {} : { cursor };
    const page = await client.page({
      ...listOptions,
      ...at,
      limit: Math.min(remaining, PAGE_ITEMS_MAX),
    });
    yield page.items;
    remaining -= page.items.length;
    cursor = remaining > 0 ? page.next_cursor : null;
  } while (cursor !== null);
}

type Pages = AsyncIterable<readonly ListedKey[]>;

/** Streams the items as one JSON document. */
async function printJson({ terminal }: Context, pages: Pages): Promise<undefined> {
  let before = '{"items":[';
  for await (const items of pages) {
    for (const item of items) {
      await terminal.write(before + toJson(item));
      before = ",\n";
    }
  }
  await terminal.write(before.startsWith("{") ? `${before}]}\n` : "]}\n");
}

const COLUMNS: readonly Column<ListedKey>[] = [
  { heading: "KEY", cell: (item) => formatKey(item) },
  { heading: "REVISION", cell: ({ mod_revision }) => `${mod_revision}`, isNumber: true },
  { heading: "VERSION", cell: ({ version }) => `${version}`, isNumber: true },
  { heading: "VALUE", cell: ({ value }) => (value === undefined ? "" : formatValueCell(value)) },
];

const TTL_COLUMN: Column<ListedKey> = {
  heading: "TTL",
  cell: ({ expires_in_ms: leftMs }) => (leftMs === undefined ? "-" : formatAge(leftMs)),
  isNumber: true,
};

/** The TTL column appears only if a key has one. */
const columnsFor = (items: readonly ListedKey[]): readonly Column<ListedKey>[] =>
  items.some((item) => item.expires_in_ms !== undefined)
    ? COLUMNS.toSpliced(-1, 0, TTL_COLUMN)
    : COLUMNS;

/** Prints one table per page, because the column widths of later pages are unknown. */
async function printRows(
  context: Context,
  pages: Pages,
  { keysOnly }: ListOptions,
): Promise<undefined> {
  const { terminal } = context;
  for await (const items of pages) {
    if (items.length === 0) continue;
    const text = keysOnly
      ? items.map((item) => `${escapeControls(formatKey(item))}\n`).join("")
      : renderTable(items, columnsFor(items), context);
    await terminal.write(text);
  }
}
