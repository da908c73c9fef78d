/** Serves the reads of jobs and queues. Each is one read of `StateReader`, at one revision. */
import { andThen, type Sliced } from "../../base/sliced";
import { RequestError, timedOut } from "../../model/errors";
import type { AddJob, ChangeJob, JobContext } from "../../model/job-operations";
import type { QueuePage, QueueRange } from "../../model/queue/requests";
import type { Done, RequestContext, RequestOf, ResponseOf } from "../../model/request";
import type { Key } from "../../model/types";
import { findClaims } from "../../store/kv/queue/claim-reads";
import { findJob, findJobPage, findState, type Located } from "../../store/kv/queue/job-reads";
import { findQueuePage } from "../../store/kv/queue/queue-reads";
import { QueueView } from "../../store/kv/queue/queue-view";
import type { ReadView } from "../../store/kv/read-view";
import type { Reads } from "../requests/reads";
import type { Clock } from "../runtime/clock";
import type { Found } from "../state/read-runner";
import type { Describe, StateReader } from "../state/state-reader";
import type { QueueNames } from "./queue-names";

export interface QueueReaderOptions {
  readonly clock: Clock;
  readonly queueNames: Pick<QueueNames, "select" | "whenKnown">;
  readonly reader: Pick<StateReader, "read" | "readBetweenEntries">;
  readonly reads: Pick<Reads, "awaitApplied">;
}

const LINEARIZABLE = { consistency: "linearizable" } as const;

export class QueueReader {
  constructor(private readonly options: QueueReaderOptions) {}

  job(request: RequestOf<"job">, context: RequestContext, done: Done<ResponseOf<"job">>): void {
    this.options.reader.read(request, context, done, (view, describe) => {
      const queue = new QueueView(view, request.queue, request.revision ?? view.revision);
      return andThen(findJob(queue, request), (job) => toFound(job, describe));
    });
  }

  jobs(request: RequestOf<"jobs">, context: RequestContext, done: Done<ResponseOf<"jobs">>): void {
    this.options.reader.read(LINEARIZABLE, context, done, (view, describe) =>
      andThen(findJobPage(new QueueView(view, request.queue), request), (page) =>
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
        const page = findQueuePage(view, [request.queue], { ...options, wallMs: this.#wallMs });
        return andThen(page, (found) => toFound(found, describe));
      });
      return;
    }
    const respond: Done<ResponseOf<"queues"> | null> = (page) =>
      done(page ?? timedOut("this node must search its keys for queues again; try again", null));
    queueNames.whenKnown(context.timeoutMs, (error) => {
      if (error !== null) return done(error);
      reader.read(LINEARIZABLE, context, respond, (view, describe) =>
        andThen(this.#findRange(view, request, countsOnly), (page) =>
          page === null ? NOTHING : toFound(page, describe),
        ),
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
    this.options.reader.read({ consistency: "stale" }, context, done, function* (view) {
      const stateKeys: (Key | null)[] = [];
      for (const { id, queue } of jobs) {
        stateKeys.push((yield* findState(new QueueView(view, queue), id))?.key ?? null);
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
      wallMs: this.#wallMs,
      countsOnly,
      omitsEmpty: true,
      hasMore: names.length > range.limit,
    };
    return yield* findQueuePage(view, names.slice(0, range.limit), options);
  }

  get #wallMs(): number {
    return Math.floor(this.options.clock.wallMs());
  }
}

const NOTHING: Found<null> = { byteLength: 0, itemCount: 0, load: () => null };

const toFound = <Result>({ byteLength, load }: Located<Result>, describe: Describe) => ({
  byteLength,
  itemCount: 0,
  load: (_: boolean, release: Parameters<Describe>[0]) => ({ ...load(), ...describe(release) }),
});
