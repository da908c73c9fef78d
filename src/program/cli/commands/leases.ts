/** The `lease` command. */

import { type CommandUnknownOpts, Option } from "@commander-js/extra-typings";
import { escapeControls, formatName } from "../../../base/control-characters";
import { isClientError, type LeaseStatus } from "../../../client/index";
import { readDuration } from "../arguments";
import { type Context, printResult, type Run } from "../context";
import { withExamples } from "../examples";
import { formatAge, formatKey } from "../format";
import { type Column, renderTable } from "../table";

export function addLease(program: CommandUnknownOpts, run: Run): void {
  const lease = program
    .command("lease")
    .description("list leases; subcommands grant, show, keep and revoke them")
    .action(() => run(list));
  withExamples(lease, [
    "id=$(balsa lease grant 30s)",
    'balsa set services/a 10.0.0.5:80 --lease "$id"',
    'balsa lease keep "$id"',
  ]);
  lease
    .command("grant")
    .description("grant a lease and print its id")
    .argument("<ttl>", "time to live, at least 2s", readDuration)
    .action((ttl) =>
      run(async (context) => {
        const { client, signal } = context;
        const result = await client.leases.grant(ttl, { signal });
        return printResult(context, result, () => `${result.lease}\n`);
      }),
    );
  lease
    .command("keep")
    .description("renew a lease until Ctrl-C; it then expires after its TTL")
    .argument("<lease>", "lease id")
    .option("--once", "renew it once and exit")
    .action((id, { once }) => run((context) => (once ? renewOnce : keep)(context, id)));
  lease
    .command("show")
    .description("show a lease's TTL, the time it has left, and its keys")
    .argument("<lease>", "lease id")
    // etcdctl needs this option to show the keys.
    .addOption(new Option("--keys").hideHelp())
    .action((id) =>
      run(async (context) => {
        const status = await context.client.leases.get(id, { signal: context.signal });
        return printResult(context, status, () => renderLeases([status], context));
      }),
    );
  lease
    .command("revoke")
    .description("revoke a lease and delete its keys")
    .argument("<lease>", "lease id")
    .action((id) =>
      run(async (context) => {
        const { client, signal } = context;
        const result = await client.leases.revoke(id, { signal });
        return printResult(context, result, () => `revoked; deleted ${result.deleted} keys\n`);
      }),
    );
}

async function renewOnce(context: Context, id: string): Promise<undefined> {
  const result = await context.client.leases.renew(id, { signal: context.signal });
  return printResult(context, result, () => `renewed for ${formatAge(result.ttl_ms)}\n`);
}

/** Timers overflow after about 24 days. */
const PAUSE_MS_MAX = 86_400_000;

/**
 * Renews every third of the TTL, so that two renewals may fail. Keeps retrying without a leader,
 * because leases do not expire during that time.
 */
async function keep({ client, pause, signal }: Context, id: string): Promise<undefined> {
  while (!signal.aborted) {
    try {
      const { ttl_ms: ttlMs } = await client.leases.renew(id, { signal });
      await pause(Math.min(PAUSE_MS_MAX, ttlMs / 3));
    } catch (error) {
      if (signal.aborted) break;
      const isTransient =
        isClientError(error) && (error.facts.retryable || error.facts.outcome === "unknown");
      if (!isTransient) throw error;
    }
  }
  return undefined;
}

const TIME_COLUMNS: readonly Column<LeaseStatus>[] = [
  { heading: "LEASE", cell: ({ lease }) => lease, isNumber: true },
  { heading: "TTL", cell: ({ ttl_ms }) => formatAge(ttl_ms), isNumber: true },
  { heading: "LEFT", cell: ({ expires_in_ms }) => formatAge(expires_in_ms), isNumber: true },
];
const OWNER_COLUMN: Column<LeaseStatus> = {
  heading: "OWNER",
  cell: ({ owner }) => formatName(owner ?? "-"),
};
const KEYS_COLUMN: Column<LeaseStatus> = {
  heading: "KEYS",
  cell: ({ keys }) => keys.map(formatKey).map(escapeControls).join(" "),
};

function renderLeases(leases: readonly LeaseStatus[], context: Context): string {
  const owner = leases.some(({ owner }) => owner !== undefined) ? [OWNER_COLUMN] : [];
  return renderTable(leases, [...TIME_COLUMNS, ...owner, KEYS_COLUMN], context);
}

async function list(context: Context): Promise<undefined> {
  const { client, signal } = context;
  const items: LeaseStatus[] = [];
  let after: string | null = null;
  do {
    const page = await client.leases.list({ signal, ...(after !== null && { after }) });
    items.push(...page.items);
    after = page.next_after;
  } while (after !== null);
  return printResult(context, { items }, () =>
    items.length === 0 ? "there are no leases\n" : renderLeases(items, context),
  );
}
