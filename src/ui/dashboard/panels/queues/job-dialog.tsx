/** Shows everything about one job, or the kept result of a completed one. */

import { useSignal } from "@preact/signals";
import { useEffect, useMemo, useRef } from "preact/hooks";
import { truncate } from "../../../../base/wording";
import type { JobStatus } from "../../../../client/index";
import { describeFailure } from "../../../../client/overview/job-failures";
import { type CompletedJob, findJob } from "../../../../client/overview/job-rows";
import { turnOf, wallMs } from "../../live/clock";
import { escapeKey, formatCount } from "../../view/formats";
import { escapeLines, jobFacts } from "../../view/jobs";
import { type QueueRoute, queueHash } from "../../view/route";
import { formatValue, sizeOf } from "../../view/values";
import { Outcome } from "../outcome";
import { usePage } from "../page-context";
import { ReadStatus } from "../read-status";
import { EXACT_NOTE } from "../search-field";
import { useModal } from "../use-modal";
import { useRead } from "../use-read";
import { type Actions, JobButtons } from "./actions";

/** A job is read at this interval for each `REFRESHED_BYTES` of its value or result. */
const REFRESH_MS = 3_000;
const REFRESHED_BYTES = 100_000;
/** A browser takes long to lay out a megabyte of text, so the rest is shown on request. */
const SHOWN_LENGTH = 20_000;

interface JobDialogProps {
  readonly id: string;
  readonly route: QueueRoute;
  readonly actions: Actions;
}

export function JobDialog({ actions, id, route: { name, state } }: JobDialogProps) {
  const { cluster } = usePage();
  const dialog = useModal();
  const periodMs = useRef(REFRESH_MS);
  const reading = useRead(`${actions.finished.value}`, turnOf(periodMs.current), async () => {
    const job = await findJob(cluster.client(), name, id);
    const bytes = sizeOf((job?.state === "completed" ? job.result : job?.value) ?? null);
    periodMs.current = REFRESH_MS * (1 + Math.floor(bytes / REFRESHED_BYTES));
    return job;
  });
  // The last outcome is about another job.
  useEffect(() => {
    actions.outcome.value = null;
  }, []);
  const job = reading.body;
  const close = () => (location.hash = queueHash({ name, state }));
  return (
    <dialog ref={dialog} class="job-dialog" aria-labelledby="job-title" onClose={close}>
      <header>
        <h3 id="job-title">
          Job {escapeKey(id)} of {escapeKey(name)}
        </h3>
        <button type="button" onClick={close}>
          Close
        </button>
      </header>
      <Outcome of={actions.outcome} />
      <ReadStatus subject="the job" reading={reading} />
      {job === null && (
        <p>This queue has no job with this ID, and keeps no result of one. {EXACT_NOTE}</p>
      )}
      {job && (
        <dl>
          {jobFacts(job, wallMs.value).map(([title, text]) => (
            <div key={title}>
              <dt>{title}</dt>
              <dd>{text}</dd>
            </div>
          ))}
        </dl>
      )}
      {job?.state === "completed" && <Result job={job} />}
      {job && job.state !== "completed" && (
        <>
          {actions.isAllowed && <JobButtons queue={name} job={job} actions={actions} isInDialog />}
          <Contents job={job} />
        </>
      )}
    </dialog>
  );
}

const Result = ({ job: { result, resultError } }: { readonly job: CompletedJob }) => (
  <>
    {result !== undefined && <ValueBlock title="Result" value={result} />}
    {resultError !== undefined && (
      <TextBlock title="The result was not stored" text={escapeLines(resultError)} />
    )}
  </>
);

function Contents({ job }: { readonly job: JobStatus }) {
  const { error, failedAtMs = 0, progress, value } = job;
  const failure = error === undefined ? null : describeFailure({ ...job, error, failedAtMs });
  return (
    <>
      {progress !== undefined && <ValueBlock title="Progress" value={progress} />}
      {failure !== null && <TextBlock title="Last error" text={escapeLines(failure)} />}
      <ValueBlock title="Value" value={value} />
    </>
  );
}

function ValueBlock({ title, value }: { readonly title: string; readonly value: unknown }) {
  const text = useMemo(() => formatValue(value), [value]);
  const isBinary = value instanceof Uint8Array;
  return <TextBlock title={isBinary ? `${title}, in hexadecimal` : title} text={text} />;
}

function TextBlock({ text, title }: { readonly text: string; readonly title: string }) {
  const isWhole = useSignal(false);
  const isCut = !isWhole.value && text.length > SHOWN_LENGTH;
  return (
    <>
      <h4>{title}</h4>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: Justification: it scrolls. */}
      <section class="scroll" tabIndex={0} aria-label={title}>
        <pre>{isCut ? truncate(text, SHOWN_LENGTH) : text}</pre>
      </section>
      {isCut && (
        <button type="button" class="quiet" onClick={() => (isWhole.value = true)}>
          Show all {formatCount(text.length)} characters
        </button>
      )}
    </>
  );
}
