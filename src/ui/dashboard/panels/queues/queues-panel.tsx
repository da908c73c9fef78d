/** Lists the job queues, or shows the one that the route names. */

import { type Signal, useSignal } from "@preact/signals";
import { searchedName } from "../../../../base/search";
import type { QueueStatus } from "../../../../client/index";
import { findQueues } from "../../../../client/overview/find-queues";
import { turnOf, wallMs } from "../../live/clock";
import { escapeKey, formatCount } from "../../view/formats";
import { formatAge } from "../../view/jobs";
import { describeReadLimit } from "../../view/rights";
import { type JobState, queueHash } from "../../view/route";
import { usePage } from "../page-context";
import { Panel } from "../panel";
import { ReadStatus } from "../read-status";
import { SearchField } from "../search-field";
import { Table } from "../table";
import { useRead } from "../use-read";
import { OpenQueue, STATUS_REFRESH_MS } from "./open-queue";

const QUEUES_SHOWN = 20;
const COUNTED_STATES = ["ready", "delayed", "active", "dead"] as const;
const HEADINGS = ["Name", "Ready", "Delayed", "Active", "Dead", "Workers", "Oldest job"];

export function QueuesPanels() {
  const { queue } = usePage().route.value;
  const search = useSignal("");
  // The key discards the rows and dialogs of the previous queue.
  return queue ? <OpenQueue key={queue.name} route={queue} /> : <QueueList search={search} />;
}

function QueueList({ search }: { readonly search: Signal<string> }) {
  const { cluster } = usePage();
  const rights = cluster.rights.value;
  const reading = useRead(rights && search.value, turnOf(STATUS_REFRESH_MS), () =>
    findQueues(cluster.client(), {
      prefix: "",
      search: search.peek() || undefined,
      limit: QUEUES_SHOWN,
    }),
  );
  const { body, failure } = reading;
  const queues = body?.items;
  const wanted = searchedName(search.value);
  const mayLack = queues === undefined || queues.length === 0 || body?.more === true;
  const isUnlisted = mayLack && !queues?.some(({ name }) => name === wanted);
  const readLimit = rights && describeReadLimit(rights);
  return (
    <Panel
      id="queues"
      title="Queues"
      note={body?.more ? `the first ${QUEUES_SHOWN}; search to find others` : undefined}
      tools={<SearchField label="Queue name" placeholder="Search queues" text={search} />}
    >
      <ReadStatus subject="the queues" reading={reading} />
      {queues !== undefined && queues.length > 0 && (
        <Table label="List of queues" headings={HEADINGS} isStacked numbers={6}>
          {queues.map((status) => (
            <QueueRow key={status.name} status={status} />
          ))}
        </Table>
      )}
      {queues?.length === 0 && failure === null && (
        <p class="empty">No queue with jobs, kept results or workers was found.</p>
      )}
      {/* An empty queue can be paused in advance, and one can be beyond the first page. */}
      {wanted !== "" && isUnlisted && (
        <p class="aside">
          <a href={queueHash({ name: wanted, state: "ready" })}>
            Open the queue {escapeKey(wanted)}
          </a>
        </p>
      )}
      {readLimit !== null && <p class="aside">{readLimit}</p>}
    </Panel>
  );
}

function QueueRow({ status }: { readonly status: QueueStatus }) {
  const { counts, isPaused, name, waitingSinceMs, workers } = status;
  const hashOf = (state: JobState) => queueHash({ name, state });
  return (
    <tr>
      <td class="mono user-text">
        <a href={hashOf(COUNTED_STATES.find((state) => counts[state] > 0) ?? "ready")}>
          {escapeKey(name)}
        </a>{" "}
        {isPaused && <span class="paused">paused</span>}
      </td>
      {COUNTED_STATES.map((state) => (
        <td
          key={state}
          class="number"
          data-label={state}
          data-warn={state === "dead" && counts.dead > 0}
        >
          {formatCount(counts[state])}
        </td>
      ))}
      <td class="number" data-label="workers">
        {formatCount(workers.filter(({ isAlive }) => isAlive).length)}
      </td>
      <td class="number" data-label="oldest job">
        {formatAge(waitingSinceMs, wallMs.value)}
      </td>
    </tr>
  );
}
