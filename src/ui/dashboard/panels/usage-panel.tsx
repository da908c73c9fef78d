/** Shows what holds the memory, by prefix and by account, and who holds each node's budgets. */

import { useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { formatName } from "../../../base/control-characters";
import { searchedName, toSearchText } from "../../../base/search";
import { formatBytes, truncate } from "../../../base/wording";
import type { BudgetUsage, OwnerUsage, PrefixUsage, UsageAnswer } from "../../../client/index";
import { nowMs } from "../live/clock";
import type { NodeFeed } from "../live/node-feed";
import { nodeName } from "../live/node-names";
import { formatCount, formatNameList, keyTitle } from "../view/formats";
import { describeReadLimit } from "../view/rights";
import { usePage } from "./page-context";
import { Panel } from "./panel";
import { ReadStatus } from "./read-status";
import { EXACT_NOTE, SearchField } from "./search-field";
import { Table } from "./table";
import { useRead } from "./use-read";

/** Each refresh of the memory scans the keys on a node, so it is rarer in a large store. */
const MEMORY_REFRESH_MS_MIN = 5_000;
const MEMORY_REFRESH_MS_PER_KEY = 0.05;
const SCAN_TIMEOUT_MS = 30_000;
const BUDGETS_REFRESH_MS = 2_000;
const PREFIX_LENGTH = 80;

export function UsagePanels() {
  const { cluster } = usePage();
  const prefix = useSignal("");
  const turn = useSignal(0);
  const usage = useRead(prefix.value, turn.value, () =>
    cluster
      .client()
      .inspection.usage({ prefix: searchedName(prefix.peek()), timeoutMs: SCAN_TIMEOUT_MS }),
  );
  const { body } = usage;
  useEffect(() => {
    const delayMs = MEMORY_REFRESH_MS_MIN + MEMORY_REFRESH_MS_PER_KEY * (body?.selected.keys ?? 0);
    const timer = setTimeout(() => turn.value++, delayMs);
    return () => clearTimeout(timer);
  }, [body]);
  const rights = cluster.rights.value;
  const readLimit = rights && describeReadLimit(rights);
  return (
    <>
      <div class="row cluster-row">
        <Panel id="memory" title="Memory" note={body && describeQuota(body)}>
          <ReadStatus subject="the usage" reading={usage} />
          {body && <Totals usage={body} />}
        </Panel>
        <Panel id="owners" title="By account">
          {body && body.owners.length > 0 && <Owners owners={body.owners} />}
          {body?.owners.length === 0 && (
            <p class="empty">There are no leases, sessions or cached results.</p>
          )}
        </Panel>
      </div>
      <Panel
        id="prefixes"
        title="Largest prefixes"
        note="each includes the longer ones within it"
        tools={<SearchField label="Key prefix" placeholder="Within a prefix" text={prefix} />}
      >
        {body && body.prefixes.length > 0 && (
          <Prefixes usage={body} onOpen={(opened) => (prefix.value = toSearchText(opened))} />
        )}
        {body?.prefixes.length === 0 && (
          <p class="empty">
            {prefix.value === "" ? "No key was found." : `No key has this prefix. ${EXACT_NOTE}`}
          </p>
        )}
        {readLimit !== null && <p class="aside">{readLimit}</p>}
      </Panel>
      <div class="row budgets-row">
        {cluster.feeds.value.map((feed) => (
          <BudgetsPanel key={feed.id} feed={feed} />
        ))}
      </div>
    </>
  );
}

const dataBytesOf = ({ total }: UsageAnswer): number =>
  total.key_bytes + total.lease_bytes + total.result_bytes;

function describeQuota(usage: UsageAnswer): string {
  const used = formatBytes(dataBytesOf(usage));
  if (usage.quota === null) return `${used} of data, without a quota`;
  return `${used} of data, in a quota of ${formatBytes(usage.quota.bytes)}`;
}

function Share({ part, whole }: { part: number; whole: number }) {
  const percent = whole > 0 ? Math.round((100 * part) / whole) : 0;
  return (
    <td class="share" data-label="share">
      <progress max={100} value={percent} aria-hidden="true" /> {percent} %
    </td>
  );
}

function Totals({ usage }: { usage: UsageAnswer }) {
  const { quota, total } = usage;
  const rows: readonly (readonly [what: string, count: string, bytes: number])[] = [
    ["Keys", formatCount(total.keys), total.key_bytes],
    ["Leases", formatCount(total.leases), total.lease_bytes],
    [
      "Sessions + cached results",
      `${formatCount(total.sessions)} + ${formatCount(total.results)}`,
      total.result_bytes,
    ],
    ["History", formatCount(null), total.history_bytes],
  ];
  const whole = quota?.bytes ?? dataBytesOf(usage) + total.history_bytes;
  const headings = ["Kind", "Count", "Size", quota === null ? "Share" : "Share of the quota"];
  return (
    <Table label="Memory by kind" headings={headings} numbers={2}>
      {rows.map(([what, count, bytes]) => (
        <tr key={what}>
          <td class="words">{what}</td>
          <td class="number">{count}</td>
          <td class="number">{formatBytes(bytes)}</td>
          <Share part={bytes} whole={whole} />
        </tr>
      ))}
    </Table>
  );
}

const holderName = ({ kind, name }: Pick<OwnerUsage, "kind" | "name">): string =>
  name !== null ? formatName(name) : kind === "others" ? "(others)" : "(no account)";

const Owners = ({ owners }: { owners: readonly OwnerUsage[] }) => (
  <Table
    label="Memory by account"
    headings={["Account", "Leases", "Sessions", "Cached results", "Size"]}
    isStacked
    numbers={4}
  >
    {owners.map((owner) => (
      <tr key={holderName(owner)}>
        <td class="user-text">{holderName(owner)}</td>
        <td class="number" data-label="leases">
          {formatCount(owner.leases)}
        </td>
        <td class="number" data-label="sessions">
          {formatCount(owner.sessions)}
        </td>
        <td class="number" data-label="cached results">
          {formatCount(owner.results)}
        </td>
        <td class="number" data-label="size">
          {formatBytes(owner.lease_bytes + owner.result_bytes)}
        </td>
      </tr>
    ))}
  </Table>
);

const titleOf = ({ prefix, prefix_encoding: encoding }: PrefixUsage): string =>
  keyTitle({ key: prefix, ...(encoding && { key_encoding: encoding }) });

function Prefixes({ onOpen, usage }: { usage: UsageAnswer; onOpen: (prefix: string) => void }) {
  const { prefixes, selected } = usage;
  const hasWriters = prefixes.some(({ writers }) => writers.length > 0);
  const headings = ["Prefix", "Keys", "Size", "History", "Share"];
  if (hasWriters) headings.push("Writers");
  return (
    <Table label="Memory by prefix" headings={headings} isStacked numbers={3}>
      {prefixes.map((row) => (
        <tr key={titleOf(row)}>
          <td class="mono user-text" title={titleOf(row)}>
            {row.is_key || row.prefix_encoding !== undefined ? (
              truncate(titleOf(row), PREFIX_LENGTH)
            ) : (
              <button type="button" class="prefix" onClick={() => onOpen(row.prefix)}>
                {truncate(titleOf(row), PREFIX_LENGTH)}
              </button>
            )}
          </td>
          <td class="number" data-label="keys">
            {formatCount(row.keys)}
          </td>
          <td class="number" data-label="size">
            {formatBytes(row.key_bytes)}
          </td>
          <td class="number" data-label="history">
            {formatBytes(row.history_bytes)}
          </td>
          <Share
            part={row.key_bytes + row.history_bytes}
            whole={selected.key_bytes + selected.history_bytes}
          />
          {hasWriters && (
            <td class="user-text" data-label="writers">
              {formatNameList(row.writers.map(formatName))}
            </td>
          )}
        </tr>
      ))}
    </Table>
  );
}

const formatAmount = ({ unit }: BudgetUsage, amount: number): string =>
  unit === "bytes" ? formatBytes(amount) : formatCount(amount);

const formatHolders = (budget: BudgetUsage): string =>
  formatNameList(
    budget.holders.map((holder) => `${holderName(holder)} ${formatAmount(budget, holder.amount)}`),
  );

function BudgetsPanel({ feed }: { feed: NodeFeed }) {
  const turn = Math.floor(nowMs.value / BUDGETS_REFRESH_MS);
  const reading = useRead("budgets", turn, () => feed.client().inspection.budgets());
  return (
    <Panel id={`budgets-${feed.id}`} title={`Budgets of node ${nodeName(feed.id)}`}>
      <ReadStatus subject="the budgets" reading={reading} />
      {reading.body && (
        <Table
          label={`List of the budgets of node ${nodeName(feed.id)}`}
          headings={["Budget", "Used", "Limit", "Held by"]}
          isStacked
          numbers={2}
        >
          {reading.body.budgets.map((budget) => (
            <tr key={budget.name} data-full={budget.used >= budget.capacity}>
              <td>{budget.name.replaceAll("_", " ")}</td>
              <td class="number" data-label="used">
                {formatAmount(budget, budget.used)}
              </td>
              <td class="number" data-label="limit">
                {formatAmount(budget, budget.capacity)}
              </td>
              <td class="holders user-text" data-label="held by">
                {formatHolders(budget)}
              </td>
            </tr>
          ))}
        </Table>
      )}
    </Panel>
  );
}
