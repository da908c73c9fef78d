/** lease: keys that are set with one end with it. */
import { type CommandUnknownOpts, Option } from "@commander-js/extra-typings";
import { escapeControls } from "../../base/control-characters";
import { isClientError, type LeaseStatus } from "../../client/index";
import { readDuration } from "../arguments";
import { type Context, type Run, say } from "../context";
import { withExamples } from "../examples";
import { type Column, renderTable } from "../table";
import { ago, shownKey } from "../wording";

/** Adds it to `program`. */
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
    .description("grant a lease, and print its number")
    .argument("<ttl>", "how long it lasts without being renewed, at least 2s", readDuration)
    .action((ttl) =>
      run(async (context) => {
        const { client, signal } = context;
        const answer = await client.leases.grant(ttl, { signal });
        return say(context, answer, () => `${answer.lease}\n`);
      }),
    );
  lease
    .command("keep")
    .description("renew a lease until Ctrl-C; its keys stay until its time is over")
    .argument("<lease>", "its number")
    .option("--once", "renew it once and exit")
    .action((id, { once }) => run((context) => (once ? renewOnce : keep)(context, id)));
  lease
    .command("show")
    .description("show a lease's TTL, the time it has left, and its keys")
    .argument("<lease>", "its number")
    // etcdctl needs this option to show the keys.
    .addOption(new Option("--keys").hideHelp())
    .action((id) =>
      run(async (context) => {
        const status = await context.client.leases.get(id, { signal: context.signal });
        return say(context, status, () => renderTable([status], COLUMNS, context));
      }),
    );
  lease
    .command("revoke")
    .description("end a lease, and delete its keys")
    .argument("<lease>", "its number")
    .action((id) =>
      run(async (context) => {
        const { client, signal } = context;
        const answer = await client.leases.revoke(id, { signal });
        return say(context, answer, () => `ended with ${answer.deleted} keys\n`);
      }),
    );
}

async function renewOnce(context: Context, id: string): Promise<undefined> {
  const answer = await context.client.leases.renew(id, { signal: context.signal });
  return say(context, answer, () => `renewed for ${ago(answer.ttl_ms)}\n`);
}

/** Timers take no more than 24 days. */
const PAUSE_MS_MAX = 86_400_000;

/** Three renewals in its time: two may be lost. Goes on without a leader: no time counts then. */
async function keep({ client, pause, signal }: Context, id: string): Promise<undefined> {
  while (!signal.aborted) {
    try {
      const { ttl_ms: ttlMs } = await client.leases.renew(id, { signal });
      await pause(Math.min(PAUSE_MS_MAX, ttlMs / 3));
    } catch (error) {
      if (signal.aborted) break;
      const mayPass =
        isClientError(error) && (error.facts.retryable || error.facts.outcome === "unknown");
      if (!mayPass) throw error;
    }
  }
  return undefined;
}

const COLUMNS: readonly Column<LeaseStatus>[] = [
  { heading: "LEASE", cell: ({ lease }) => lease, isNumber: true },
  { heading: "TTL", cell: ({ ttl_ms }) => ago(ttl_ms), isNumber: true },
  { heading: "LEFT", cell: ({ expires_in_ms }) => ago(expires_in_ms), isNumber: true },
  { heading: "KEYS", cell: ({ keys }) => keys.map(shownKey).map(escapeControls).join(" ") },
];

async function list(context: Context): Promise<undefined> {
  const { client, signal } = context;
  const items: LeaseStatus[] = [];
  let after: string | null = null;
  do {
    const page = await client.leases.list({ signal, ...(after !== null && { after }) });
    items.push(...page.items);
    after = page.next_after;
  } while (after !== null);
  return say(context, { items }, () =>
    items.length === 0 ? "there is no lease\n" : renderTable(items, COLUMNS, context),
  );
}
