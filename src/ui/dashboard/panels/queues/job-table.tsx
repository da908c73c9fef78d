/** Pages through the jobs in one state. */

import { useSignal } from "@preact/signals";
import { useRef } from "preact/hooks";
import type { JobRow } from "../../../../client/overview/job-rows";
import { turnOf, wallMs } from "../../live/clock";
import { type Previews, readJobRows, readPreviews } from "../../live/job-reads";
import { escapeKey } from "../../view/formats";
import { type JobField, jobColumns, jobIdentity } from "../../view/jobs";
import { type QueueRoute, queueHash } from "../../view/route";
import { usePage } from "../page-context";
import { Pager } from "../pager";
import { ReadStatus } from "../read-status";
import { Table } from "../table";
import { useRead } from "../use-read";
import { type Actions, JobButtons } from "./actions";

const REFRESH_MS = 3_000;
/** Finding the retrying jobs among the delayed ones reads more keys. */
const RETRYING_REFRESH_MS = 10_000;

interface JobTableProps {
  readonly route: QueueRoute;
  readonly actions: Actions;
}

export function JobTable({ actions, route }: JobTableProps) {
  const { cluster } = usePage();
  /** The cursors of the pages after the first, up to the current one. */
  const cursors = useSignal<readonly string[]>([]);
  const cursor = cursors.value.at(-1);
  const reading = useRead(
    `${actions.finished.value} ${cursor}`,
    turnOf(route.state === "retrying" ? RETRYING_REFRESH_MS : REFRESH_MS),
    () => readJobRows(cluster.client(), route, cursor),
  );
  const { body } = reading;
  // The previous page stays visible until this one has arrived.
  const nextCursor = body && body.cursor === cursor ? body.nextCursor : null;
  return (
    <>
      <ReadStatus subject="the jobs" reading={reading} />
      {body && body.jobs.length > 0 && <Rows jobs={body.jobs} route={route} actions={actions} />}
      {body?.jobs.length === 0 && (
        <p class="empty">
          {body.nextCursor === null
            ? `There are no ${body.cursor === undefined ? "" : "more "}${route.state} jobs.`
            : `No ${route.state} job was found so far. The next page continues the search.`}
        </p>
      )}
      <Pager subject="jobs" cursors={cursors} nextCursor={nextCursor}>
        {/* A cursor keeps the revision of the first page. */}
        {cursor !== undefined && <span>To see newer jobs, return to the first page.</span>}
      </Pager>
    </>
  );
}

function Rows({ actions, jobs, route }: JobTableProps & { readonly jobs: readonly JobRow[] }) {
  const { cluster } = usePage();
  const known = useRef<Previews>(new Map());
  const previews = useRead(JSON.stringify(jobs.map(jobIdentity)), 0, async () => {
    known.current = await readPreviews(cluster.client(), route.name, jobs, known.current);
    return known.current;
  });
  const { numbers, texts } = jobColumns(route.state);
  const titles = [...numbers, ...texts].map(({ title }) => title);
  const headings = ["Job", ...titles, "Value", ...(actions.isAllowed ? ["Actions"] : [])];
  const cells = (job: JobRow, fields: readonly JobField[], kind: string) =>
    fields.map(({ format, title }) => (
      <td key={title} class={kind} data-label={title.toLowerCase()}>
        {format(job, wallMs.value) || null}
      </td>
    ));
  return (
    <Table label="List of jobs" headings={headings} isStacked numbers={numbers.length}>
      {jobs.map((job) => {
        const hash = queueHash({ ...route, job: job.id });
        return (
          <tr key={jobIdentity(job)}>
            <td class="mono user-text">
              <a href={hash}>{escapeKey(job.id)}</a>
            </td>
            {cells(job, numbers, "number")}
            {cells(job, texts, "user-text")}
            <td class="mono user-text" data-label="value">
              {previews.body?.get(jobIdentity(job))?.text ?? <a href={hash}>Show</a>}
            </td>
            {actions.isAllowed && (
              <td class="actions">
                <JobButtons queue={route.name} job={job} actions={actions} />
              </td>
            )}
          </tr>
        );
      })}
    </Table>
  );
}
