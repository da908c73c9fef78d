/**
 * Serves the gauges of all queues to scrapes. Concurrent scrapes share one pass over the queues. If
 * that outlasts a scrape, as with many queues on a busy node, the scrape gets the previous result,
 * and the pass continues.
 */
import { RequestError, timedOut } from "../../model/errors";
import { labelReadable, type QueueReport } from "../../model/queue/gauges";
import type { Done, RequestContext, RequestOf } from "../../model/request";
import type { Clock } from "../runtime/clock";
import type { Deadline, Deadlines } from "../runtime/deadlines";
import { runInSlices } from "../runtime/slices";
import type { QueueReader } from "./queue-reader";

/** How long a pass waits for the names of the queues, and for memory. */
const PASS_WAIT_MS = 60_000;
/** An older result is from an earlier leadership, or from before a gap in the scrapes. */
const PREVIOUS_MS_MAX = 5 * 60_000;
const LABEL_SLICE_QUEUES = 512;

export interface QueueReportsOptions {
  readonly clock: Clock;
  readonly deadlines: Deadlines;
  readonly queueReader: Pick<QueueReader, "summaries">;
}

export class QueueReports {
  readonly #waiting = new Map<Done<QueueReport>, Deadline>();
  #previous: { readonly report: QueueReport; readonly atMs: number } | null = null;
  #isReading = false;

  constructor(private readonly options: QueueReportsOptions) {}

  read(
    { isReadable = () => false }: RequestOf<"queueReport">,
    { timeoutMs }: RequestContext,
    done: Done<QueueReport>,
  ): void {
    const { clock, deadlines, queueReader } = this.options;
    const respond: Done<QueueReport> = (report) => {
      if (report instanceof RequestError) done(report);
      else runInSlices(clock, LABEL_SLICE_QUEUES, labelReadable(report, isReadable), done);
    };
    const expire = () => {
      const previous = this.#previous;
      const isRecent = previous !== null && clock.nowMs() - previous.atMs < PREVIOUS_MS_MAX;
      this.#waiting.delete(respond);
      respond(isRecent ? previous.report : timedOut("this node is still reading its queues", null));
    };
    this.#waiting.set(respond, deadlines.add(clock.nowMs() + timeoutMs, expire));
    if (this.#isReading) return;
    this.#isReading = true;
    queueReader.summaries(PASS_WAIT_MS, (report) => this.#onRead(report));
  }

  #onRead(report: QueueReport | RequestError): void {
    const { clock, deadlines } = this.options;
    this.#isReading = false;
    if (!(report instanceof RequestError)) this.#previous = { report, atMs: clock.nowMs() };
    for (const [respond, deadline] of [...this.#waiting]) {
      this.#waiting.delete(respond);
      deadlines.cancel(deadline);
      respond(report);
    }
  }
}
