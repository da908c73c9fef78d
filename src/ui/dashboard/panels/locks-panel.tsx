/** Shows leases with their remaining TTL, and locks with their holders and waiters. */

import { useSignal } from "@preact/signals";
import { useMemo } from "preact/hooks";
import { formatName } from "../../../base/control-characters";
import { mayOperate, mayRead } from "../../../client/admin/own-rights";
import type { Client, ClientError, LeaseStatus, LockQueue } from "../../../client/index";
import { fitsInPath } from "../live/clients";
import { nowMs } from "../live/clock";
import { LISTED_MAX, type Listing, listLeases } from "../live/listings";
import {
  escapeInvisible,
  formatCount,
  formatDuration,
  formatNameList,
  keyTitle,
  truncate,
} from "../view/formats";
import { listLockNames, locksAmong } from "../view/leases";
import { describeReadLimit } from "../view/rights";
import { formatPreview } from "../view/values";
import { LeaseRevocation } from "./lease-revocation";
import { Outcome } from "./outcome";
import { usePage } from "./page-context";
import { Panel } from "./panel";
import { ReadStatus } from "./read-status";
import { SearchField } from "./search-field";
import { useKeyNames } from "./use-key-names";
import { type ReadState, useRead } from "./use-read";

const REFRESH_MS = 1_000;
const LOCKS_SHOWN = 20;
const LEASES_SHOWN = 100;
const PREVIEW_LENGTH = 60;

export function LocksPanels() {
  const { cluster } = usePage();
  const rights = cluster.rights.value;
  const turn = Math.floor(nowMs.value / REFRESH_MS);
  const mayList = rights !== null && mayOperate(rights);
  const leases = useRead(mayList ? "leases" : null, turn, () => listLeases(cluster.client()));
  // Listing leases is the cheaper way to find locks, but it returns only their first keys.
  const hasAllKeys = ({ key_count: total, keys }: LeaseStatus) => keys.length === total;
  const areLeasesEnough =
    mayList && !leases.body?.isTruncated && leases.body?.items.every(hasAllKeys);
  const needsKeys = areLeasesEnough === false;
  const keys = useKeyNames(needsKeys ? "" : null);
  const source = needsKeys ? keys : leases;
  const names = useMemo(() => {
    if (rights === null || source.body === undefined) return undefined;
    const found = new Set([
      ...listLockNames(mayList ? (leases.body?.items ?? []) : []),
      ...locksAmong(needsKeys ? (keys.body?.items ?? []) : []),
    ]);
    const items = [...found].filter((name) => mayRead(rights, `${name}/`)).toSorted();
    return { items, isTruncated: source.body.isTruncated };
  }, [leases.body, keys.body, needsKeys, rights]);
  const failure = (mayList ? leases.failure : null) ?? source.failure;
  return (
    <>
      <LocksPanel names={{ body: names, failure }} turn={turn} />
      {rights === null || mayList ? (
        <LeasesPanel leases={leases} />
      ) : (
        <Panel id="leases" title="Leases">
          <p class="empty">This account is not allowed to list leases.</p>
        </Panel>
      )}
    </>
  );
}

const truncationNote = (shown: number, total: number): string | undefined =>
  total > shown ? `the first ${formatCount(shown)} of ${formatCount(total)}` : undefined;

function LocksPanel({ names, turn }: { names: ReadState<Listing<string>>; turn: number }) {
  const { cluster } = usePage();
  const search = useSignal("");
  const { items = [], isTruncated = false } = names.body ?? {};
  const matches = items.filter((name) => name.includes(search.value));
  // A lock that is missing from a truncated list can still be read by its exact name.
  const wanted =
    isTruncated && search.value !== "" && matches.length === 0 ? [search.value] : matches;
  const shown = wanted.slice(0, LOCKS_SHOWN);
  const query = names.body === undefined || names.failure !== null ? null : JSON.stringify(shown);
  const queues = useRead(query, turn, () => readQueues(cluster.client(), shown));
  const failure = names.failure ?? queues.failure;
  const rights = cluster.rights.value;
  const limit = rights && describeReadLimit(rights);
  const isComplete = !isTruncated && limit === null && search.value === "";
  return (
    <Panel
      id="locks"
      title="Locks"
      note={["and elections", truncationNote(LOCKS_SHOWN, matches.length) ?? []].flat().join(", ")}
      tools={<SearchField label="Lock name" placeholder="Search locks" text={search} />}
    >
      <ReadStatus subject="the locks" reading={{ body: queues.body, failure }} />
      {queues.body !== undefined && queues.body.length > 0 && <Locks locks={queues.body} />}
      {queues.body?.length === 0 && failure === null && (
        <p class="empty">{isComplete ? "No locks are held." : "No lock was found."}</p>
      )}
      {isTruncated && (
        <p class="aside">
          Only the first {formatCount(LISTED_MAX)} keys and leases were searched. Type the full name
          of a lock that is missing.
        </p>
      )}
      {limit !== null && <p class="aside">{limit}</p>}
    </Panel>
  );
}

/** Returns the queues of the locks that are currently held. */
async function readQueues(client: Client, names: readonly string[]): Promise<readonly LockQueue[]> {
  const queues: LockQueue[] = [];
  for (const name of names.filter(fitsInPath)) {
    const queue = await client.lockQueue(name);
    if (queue.holder !== null) queues.push(queue);
  }
  return queues;
}

const Locks = ({ locks }: { locks: readonly LockQueue[] }) => (
  <table class="locks">
    <thead>
      <tr>
        <th scope="col">Name</th>
        <th scope="col">Held by</th>
        <th scope="col" class="number">
          Token
        </th>
        <th scope="col">Waiting</th>
      </tr>
    </thead>
    <tbody>
      {locks.map(({ holder, name, waiting }) => (
        <tr key={name}>
          <td class="mono" title={escapeInvisible(name)}>
            {truncate(escapeInvisible(name), PREVIEW_LENGTH)}
          </td>
          <td class="mono" data-label="held by">
            {holder && formatQueueEntry(holder)}
          </td>
          <td class="number" data-label="token">
            {formatCount(holder?.token ?? null)}
          </td>
          <td class="mono entry-value" data-label="waiting">
            {formatNameList(waiting.map(formatQueueEntry))}
          </td>
        </tr>
      ))}
    </tbody>
  </table>
);

/** Labels a holder or waiter with its value, or with its lease if the value is empty. */
const formatQueueEntry = (entry: NonNullable<LockQueue["holder"]>): string =>
  entry.value === "" ? `lease ${entry.lease}` : formatPreview(entry, PREVIEW_LENGTH);

function LeasesPanel({ leases }: { leases: ReadState<Listing<LeaseStatus>> }) {
  const search = useSignal("");
  const revoked = useSignal<LeaseStatus | null>(null);
  const outcome = useSignal<string | ClientError | null>(null);
  const text = search.value;
  const matches = (leases.body?.items ?? []).filter(
    ({ keys, lease, owner }) =>
      lease.includes(text) || owner?.includes(text) || keys.some(({ key }) => key.includes(text)),
  );
  return (
    <Panel
      id="leases"
      title="Leases"
      note={truncationNote(LEASES_SHOWN, matches.length)}
      tools={<SearchField label="Lease or key" placeholder="Search leases" text={search} />}
    >
      <ReadStatus subject="the leases" reading={leases} />
      {matches.length > 0 && (
        <Leases
          leases={matches.slice(0, LEASES_SHOWN)}
          onRevoke={(status) => (revoked.value = status)}
        />
      )}
      {matches.length === 0 && leases.body !== undefined && leases.failure === null && (
        <p class="empty">{text === "" ? "There are no leases." : "No lease matches."}</p>
      )}
      {leases.body?.isTruncated && (
        <p class="aside">Only the first {formatCount(LISTED_MAX)} leases were read.</p>
      )}
      <Outcome of={outcome} />
      {revoked.value !== null && (
        <LeaseRevocation
          status={revoked.value}
          outcome={outcome}
          onDone={() => (revoked.value = null)}
        />
      )}
    </Panel>
  );
}

interface LeasesProps {
  readonly leases: readonly LeaseStatus[];
  readonly onRevoke: (status: LeaseStatus) => void;
}

const hasOwner = ({ owner }: LeaseStatus): boolean => owner !== undefined;

const Leases = ({ leases, onRevoke }: LeasesProps) => (
  // biome-ignore lint/a11y/noNoninteractiveTabindex: Justification: it scrolls.
  <section class="scroll leases-scroll" tabIndex={0} aria-label="List of leases">
    <table>
      <thead>
        <tr>
          <th scope="col">Lease</th>
          <th scope="col" class="number">
            Time left
          </th>
          <th scope="col" class="number">
            TTL
          </th>
          {leases.some(hasOwner) && <th scope="col">Owner</th>}
          <th scope="col">Keys</th>
          <th scope="col">
            <span class="unseen">Actions</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {leases.map((status) => (
          <tr key={status.lease}>
            <td class="mono">{status.lease}</td>
            <td class="number">{formatDuration(status.expires_in_ms)}</td>
            <td class="number">{formatDuration(status.ttl_ms)}</td>
            {leases.some(hasOwner) && <td>{status.owner && formatName(status.owner)}</td>}
            <td class="mono entry-value">
              {formatNameList(
                status.keys.map((key) => truncate(keyTitle(key), PREVIEW_LENGTH)),
                status.key_count,
              )}
            </td>
            <td class="number">
              <button
                type="button"
                class="quiet"
                aria-label={`Revoke lease ${status.lease}`}
                onClick={() => onRevoke(status)}
              >
                Revoke
              </button>
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  </section>
);
