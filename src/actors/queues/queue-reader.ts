/** Serves the reads of jobs and queues. Each is one read of `StateReader`, at one revision. */
import { andThen, type Sliced } from "../../base/sliced";
import { RequestError, timedOut } from "../../model/errors";
import type { AddJob, ChangeJob, JobContext } from "../../model/job-operations";
import type { QueueReport, QueueSummary } from "../../model/queue/gauges";
import type { QueuePage, QueueRange } from "../../model/queue/requests";
import type { Done, RequestContext, RequestOf, ResponseOf } from "../../model/request";
import { THIS_NODE } from "../../model/shares";
import type { Key } from "../../model/types";
import { findClaims } from "../../store/kv/queue/claim-reads";
import { findJob, findJobPage, findState, type Located } from "../../store/kv/queue/job-reads";
import { findQueuePage, summarizeQueue } from "../../store/kv/queue/queue-reads";
import { QueueView, type WallTimes } from "../../store/kv/queue/queue-view";
import type { ReadView } from "../../store/kv/read-view";
import type { Reads } from "../requests/reads";
import type { Clock } from "../runtime/clock";
import type { Found } from "../state/read-runner";
import type { RevisionTimes } from "../state/revision-times";
import type { Describe, StateReader } from "../state/state-reader";
import type { QueueNames } from "./queue-names";

export interface QueueReaderOptions {
  readonly clock: Clock;
  readonly queueNames: Pick<QueueNames, "select" | "whenKnown">;
  readonly reader: Pick<StateReader, "read" | "readBetweenEntries">;
  readonly reads: Pick<Reads, "awaitApplied">;
  readonly revisionTimes: Pick<RevisionTimes, "wallMsOf" | "wallMsSince">;
}

const LINEARIZABLE = { consistency: "linearizable" } as const;
const STALE = { consistency: "stale" } as const;

export class QueueReader {
  constructor(private readonly options: QueueReaderOptions) {}

  job(request: RequestOf<"job">, context: RequestContext, done: Done<ResponseOf<"job">>): void {
    this.options.reader.read(request, context, done, (view, describe) => {
      const queue = new QueueView(
        view,
        request.queue,
        this.#times,
        request.revision ?? view.revision,
      );
      return andThen(findJob(queue, request), (job) => toFound(job, describe));
    });
  }

  jobs(request: RequestOf<"jobs">, context: RequestContext, done: Done<ResponseOf<"jobs">>): void {
    this.options.reader.read(LINEARIZABLE, context, done, (view, describe) =>
      andThen(findJobPage(new QueueView(view, request.queue, this.#times), request), (page) =>
        toFound(page, describe),
      ),
    );
  }

  queues(
    request: RequestOf<"queues">,
    context: RequestContext,
    done: Done<ResponseOf<"queues">>,
  ): void {
    const { queueNames, reader } = this.options;
    const { countsOnly } = request;
    if ("queue" in request) {
      const options = { countsOnly, omitsEmpty: false, hasMore: false };
      reader.read(LINEARIZABLE, context, done, (view, describe) => {
        const page = findQueuePage(view, [request.queue], { ...options, times: this.#times });
        return andThen(page, (found) => toFound(found, describe));
      });
      return;
    }
    const respond: Done<ResponseOf<"queues"> | null> = (page) => done(page ?? namesDropped());
    queueNames.whenKnown(context.timeoutMs, (error) => {
      if (error !== null) return done(error);
      reader.read(LINEARIZABLE, context, respond, (view, describe) =>
        andThen(this.#findRange(view, request, countsOnly), (page) =>
          page === null ? NOTHING : toFound(page, describe),
        ),
      );
    });
  }

  /** Reads all queues from this node's own state, so that it waits for no other node. */
  summaries(timeoutMs: number, done: Done<QueueReport>): void {
    const { queueNames, reader } = this.options;
    const respond: Done<QueueReport | null> = (report) => done(report ?? namesDropped());
    queueNames.whenKnown(timeoutMs, (error) => {
      if (error !== null) return done(error);
      reader.read(STALE, { requester: THIS_NODE, timeoutMs }, respond, (view) =>
        andThen(this.#summarizeAll(view), (report) => ({ ...NOTHING, load: () => report })),
      );
    });
  }

  claims(
    request: RequestOf<"claims">,
    context: RequestContext,
    done: Done<ResponseOf<"claims">>,
  ): void {
    const { reader, reads } = this.options;
    const read = () =>
      reader.readBetweenEntries(request, context, done, (view, describe) =>
        toFound(findClaims(view, request, this.#wallMs), describe),
      );
    const onApplied: Done<unknown> = (result) =>
      result instanceof RequestError ? done(result) : read();
    if (request.index === undefined) read();
    else reads.awaitApplied(request.index, context.timeoutMs, onApplied);
  }

  /** Finds the state keys of jobs in this node's copy of the state, however old that is. */
  stateKeys(
    jobs: readonly (AddJob | ChangeJob)[],
    context: RequestContext,
    done: Done<Pick<JobContext, "revision" | "stateKeys">>,
  ): void {
    const times = this.#times;
    this.options.reader.read(STALE, context, done, function* (view) {
      const stateKeys: (Key | null)[] = [];
      for (const { id, queue } of jobs) {
        stateKeys.push((yield* findState(new QueueView(view, queue, times), id))?.key ?? null);
        yield 1;
      }
      return { ...NOTHING, load: () => ({ stateKeys, revision: view.revision }) };
    });
  }

  *#findRange(
    view: ReadView,
    range: QueueRange,
    countsOnly: boolean,
  ): Sliced<Located<QueuePage> | null> {
    const names = yield* this.options.queueNames.select(range);
    if (names === null) return null;
    const options = {
      times: this.#times,
      countsOnly,
      omitsEmpty: true,
      hasMore: names.length > range.limit,
    };
    return yield* findQueuePage(view, names.slice(0, range.limit), options);
  }

  *#summarizeAll(view: ReadView): Sliced<QueueReport | null> {
    const times = this.#times;
    const names = yield* this.options.queueNames.select(ALL_QUEUES);
    if (names === null) return null;
    const queues: QueueSummary[] = [];
    for (const name of names) {
      const summary = yield* summarizeQueue(new QueueView(view, name, times));
      if (summary !== null) queues.push(summary);
    }
    return { queues, wallMs: times.nowMs };
  }

  get #times(): WallTimes {
    const { revisionTimes } = this.options;
    return {
      nowMs: this.#wallMs,
      of: (revision) => revisionTimes.wallMsOf(revision),
      since: (revision) => revisionTimes.wallMsSince(revision),
    };
  }

  get #wallMs(): number {
    return Math.floor(this.options.clock.wallMs());
  }
}

const ALL_QUEUES: QueueRange = {
  prefix: "" as Key,
  after: null,
  limit: Number.POSITIVE_INFINITY,
  isReadable: () => true,
};

const namesDropped = (): RequestError =>
  timedOut("this node must search its keys for queues again; try again", null);

const NOTHING: Found<null> = { byteLength: 0, itemCount: 0, load: () => null };

const toFound = <Result>({ byteLength, load }: Located<Result>, describe: Describe) => ({
  byteLength,
  itemCount: 0,
  load: (_: boolean, release: Parameters<Describe>[0]) => ({ ...load(), ...describe(release) }),
});
