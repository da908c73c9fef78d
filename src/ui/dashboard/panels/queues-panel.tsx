/** Shows the job queues, and the workers and dead letters of one of them. */

import { useSignal } from "@preact/signals";
import { useRef } from "preact/hooks";
import { truncate } from "../../../base/wording";
import { mayChange } from "../../../client/admin/own-rights";
import type { ClientError, DeadLetter } from "../../../client/index";
import { findQueues } from "../../../client/overview/find-queues";
import {
  describeFailure,
  firstDeadLetters,
  type QueueStatus,
  readQueueStatuses,
} from "../../../client/overview/queue-status";
import { attempt } from "../live/clients";
import { nowMs, wallMs } from "../live/clock";
import { escapeInvisible, formatCount, formatDuration } from "../view/formats";
import { describeReadLimit } from "../view/rights";
import { formatPreview } from "../view/values";
import { isRepeatedClick } from "./clicks";
import { Confirmation } from "./confirmation";
import { Outcome } from "./outcome";
import { usePage } from "./page-context";
import { Panel } from "./panel";
import { ReadStatus } from "./read-status";
import { SearchField } from "./search-field";
import { Table } from "./table";
import { useRead } from "./use-read";

const STATUS_REFRESH_MS = 2_000;
/** The search for queues and the values of dead letters cost more, so they are read less often. */
const SLOW_REFRESH_MS = 10_000;
const QUEUES_SHOWN = 20;
const DEAD_LETTERS_SHOWN = 50;
const PREVIEW_LENGTH = 80;

const turnOf = (periodMs: number): number => Math.floor(nowMs.value / periodMs);
const preview = (text: string): string => truncate(escapeInvisible(text), PREVIEW_LENGTH);
const formatAgeOf = (atMs: number | null): string =>
  formatDuration(atMs === null ? null : Math.max(0, wallMs.value - atMs));

export function QueuesPanels() {
  const { cluster } = usePage();
  const prefix = useSignal("");
  const chosen = useSignal<string | null>(null);
  const rights = cluster.rights.value;
  const found = useRead(rights && prefix.value, turnOf(SLOW_REFRESH_MS), () =>
    findQueues(cluster.client(), { prefix: prefix.peek() }),
  );
  const names = found.body?.names ?? [];
  const shown = names.slice(0, QUEUES_SHOWN);
  const statuses = useRead(
    found.body ? JSON.stringify(shown) : null,
    turnOf(STATUS_REFRESH_MS),
    () => readQueueStatuses(cluster.client(), shown, {}),
  );
  const queues = statuses.body;
  const open = queues?.find(({ name }) => name === chosen.value) ?? queues?.[0];
  const failure = found.failure ?? statuses.failure;
  const readLimit = rights && describeReadLimit(rights);
  const note = `the first ${QUEUES_SHOWN} of ${formatCount(names.length)}`;
  return (
    <>
      <Panel
        id="queues"
        title="Queues"
        note={names.length > QUEUES_SHOWN ? note : undefined}
        tools={<SearchField label="Queue name prefix" placeholder="Name prefix" text={prefix} />}
      >
        <ReadStatus subject="the queues" reading={{ body: queues, failure }} />
        {queues && open && (
          <Queues queues={queues} open={open} onOpen={(name) => (chosen.value = name)} />
        )}
        {queues?.length === 0 && failure === null && (
          <p class="empty">No queue with jobs or workers was found.</p>
        )}
        {found.body?.isComplete === false && (
          <p class="aside">
            There are too many keys to search them all. Type the name of a queue that is missing.
          </p>
        )}
        {readLimit !== null && <p class="aside">{readLimit}</p>}
      </Panel>
      {open && <WorkersPanel queue={open} />}
      {open && <DeadLettersPanel key={open.name} queue={open} />}
    </>
  );
}

interface QueuesProps {
  readonly queues: readonly QueueStatus[];
  readonly open: QueueStatus;
  readonly onOpen: (name: string) => void;
}

const QUEUE_HEADINGS = ["Name", "Ready", "Delayed", "Active", "Dead", "Workers", "Oldest job"];

const Queues = ({ onOpen, open, queues }: QueuesProps) => (
  <Table label="List of queues" headings={QUEUE_HEADINGS} isStacked numbers={6}>
    {queues.map(({ counts, name, waitingSinceMs, workers }) => (
      <tr key={name}>
        <td class="mono user-text">
          <button
            type="button"
            class="prefix"
            aria-pressed={name === open.name}
            onClick={() => onOpen(name)}
          >
            {escapeInvisible(name)}
          </button>
        </td>
        <td class="number" data-label="ready">
          {formatCount(counts.ready)}
        </td>
        <td class="number" data-label="delayed">
          {formatCount(counts.delayed)}
        </td>
        <td class="number" data-label="active">
          {formatCount(counts.active)}
        </td>
        <td class="number" data-label="dead" data-warn={counts.dead > 0}>
          {formatCount(counts.dead)}
        </td>
        <td class="number" data-label="workers">
          {formatCount(workers.filter(({ isAlive }) => isAlive).length)}
        </td>
        <td class="number" data-label="oldest job">
          {formatAgeOf(waitingSinceMs)}
        </td>
      </tr>
    ))}
  </Table>
);

const WorkersPanel = ({ queue: { name, workers } }: { queue: QueueStatus }) => (
  <Panel id="workers" title="Workers" note={`of ${preview(name)}`}>
    {workers.length === 0 ? (
      <p class="empty">No worker is running.</p>
    ) : (
      <Table
        label="List of workers"
        headings={["Worker", "Active jobs", "State"]}
        isStacked
        numbers={1}
      >
        {workers.map(({ active, id, isAlive }) => (
          <tr key={id}>
            <td class="mono user-text">{preview(id)}</td>
            <td class="number" data-label="active jobs">
              {formatCount(active)}
            </td>
            <td class="words" data-warn={!isAlive}>
              {isAlive ? "running" : "lost; its jobs wait for another worker"}
            </td>
          </tr>
        ))}
      </Table>
    )}
  </Panel>
);

const DEAD_HEADINGS = ["Job", "Attempts", "Failed", "Error", "Value"];

function DeadLettersPanel({ queue: { counts, name } }: { queue: QueueStatus }) {
  const { cluster } = usePage();
  const outcome = useSignal<string | ClientError | null>(null);
  const removed = useSignal<string | null>(null);
  const resolutions = useSignal(0);
  const dead = useRead(`${counts.dead} ${resolutions.value}`, turnOf(SLOW_REFRESH_MS), () =>
    firstDeadLetters(cluster.client(), name, DEAD_LETTERS_SHOWN, {}),
  );
  const { current: pendingIds } = useRef(new Set<string>());
  const resolve = async (action: "retry" | "remove", id: string): Promise<void> => {
    if (pendingIds.has(id)) return;
    pendingIds.add(id);
    const resolving = attempt(cluster.client().queue(name).deadLetters[action](id));
    const result = await resolving.finally(() => pendingIds.delete(id));
    const done = `${action === "retry" ? "Retried" : "Removed"} job ${preview(id)}.`;
    if (result instanceof Error) outcome.value = result;
    else outcome.value = result ? done : `Job ${preview(id)} is no longer a dead letter.`;
    resolutions.value += 1;
  };
  const rights = cluster.rights.value;
  const mayResolve = rights !== null && mayChange(rights, `${name}/`);
  const { hasMore = false, letters = [] } = dead.body ?? {};
  const more = hasMore ? `, the first ${DEAD_LETTERS_SHOWN} of ${formatCount(counts.dead)}` : "";
  const headings = mayResolve ? [...DEAD_HEADINGS, "Actions"] : DEAD_HEADINGS;
  const removedId = removed.value;
  return (
    <Panel id="dead-letters" title="Dead letters" note={`of ${preview(name)}${more}`}>
      <ReadStatus subject="the dead letters" reading={dead} />
      <Outcome of={outcome} />
      {letters.length > 0 && (
        <Table label="List of dead letters" headings={headings} isStacked numbers={2}>
          {letters.map((letter) => (
            <tr key={letter.id}>
              <DeadLetterCells letter={letter} />
              {mayResolve && (
                <td class="actions">
                  <Action label="Retry" id={letter.id} onClick={(id) => resolve("retry", id)} />
                  <Action label="Remove" id={letter.id} onClick={(id) => (removed.value = id)} />
                </td>
              )}
            </tr>
          ))}
        </Table>
      )}
      {dead.body?.letters.length === 0 && <p class="empty">There are no dead letters.</p>}
      {removedId !== null && (
        <Confirmation
          title={`Remove job ${preview(removedId)}?`}
          description="This deletes the job and its value."
          confirmLabel="Remove"
          isDestructive
          onConfirm={() => resolve("remove", removedId)}
          onDone={() => (removed.value = null)}
        />
      )}
    </Panel>
  );
}

const DeadLetterCells = ({ letter }: { letter: DeadLetter }) => (
  <>
    <td class="mono user-text">{escapeInvisible(letter.id)}</td>
    <td class="number" data-label="attempts">
      {formatCount(letter.attempts)}
    </td>
    <td class="number" data-label="failed">
      {formatAgeOf(letter.failedAtMs)} ago
    </td>
    <td class="user-text">
      <details>
        <summary>{preview(letter.error) || "(no message)"}</summary>
        <pre>{describeFailure(letter).split("\n").map(escapeInvisible).join("\n")}</pre>
      </details>
    </td>
    <td class="mono user-text" data-label="value">
      {formatPreview(letter, PREVIEW_LENGTH)}
    </td>
  </>
);

interface ActionProps {
  readonly label: string;
  readonly id: string;
  readonly onClick: (id: string) => void;
}

const Action = ({ id, label, onClick }: ActionProps) => (
  <button
    type="button"
    class="quiet"
    aria-label={`${label} job ${preview(id)}`}
    // After the first click, the next job's button can move under the pointer.
    onClick={(event) => !isRepeatedClick(event) && onClick(id)}
  >
    {label}
  </button>
);
