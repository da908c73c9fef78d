/**
 * Proposes the transactions that have job operations. It gives each attempt its `JobContext`, and
 * makes another one if only that context was at fault:
 *
 *     the result is                         the next attempt
 *     `jobMoved`                            names the job's new state key
 *     `out_of_space`, with notes to write   writes no notes
 *
 * Neither refusal is cached, and the context is not part of the fingerprint. So all attempts have
 * the caller's idempotency key, and at most one is applied.
 */
import type { CommandResult, TxnCommand } from "../../model/command";
import { asNotApplied, isQuotaRefusal, RequestError } from "../../model/errors";
import type { JobContext } from "../../model/job-operations";
import type { Done, RequestContext } from "../../model/request";
import { summarize } from "../../model/txn-summary";
import { revision } from "../../model/types";
import { writesNote } from "../../store/kv/queue/job-memory";
import type { Reads } from "../requests/reads";
import type { Clock } from "../runtime/clock";
import type { Proposals } from "../writes/proposals";
import type { QueueReader } from "./queue-reader";

export interface JobWritesOptions {
  readonly clock: Clock;
  readonly proposals: Pick<Proposals, "propose">;
  readonly queueReader: Pick<QueueReader, "stateKeys">;
  readonly reads: Pick<Reads, "awaitApplied">;
}

type Located = Pick<JobContext, "revision" | "stateKeys">;

const NO_LOOKUPS: Located = { stateKeys: [], revision: revision(0) };

export class JobWrites {
  constructor(private readonly options: JobWritesOptions) {}

  propose(command: TxnCommand, context: RequestContext, done: Done<CommandResult>): void {
    const { clock, proposals, queueReader, reads } = this.options;
    const { jobLookups, jobOperations } = summarize(command);
    const dueMs = clock.nowMs() + context.timeoutMs;
    const timeLeft = (): RequestContext => ({
      ...context,
      timeoutMs: Math.max(1, dueMs - clock.nowMs()),
    });
    let writesNotes = true;

    const locate = (): void => {
      if (jobLookups.length === 0) {
        send(NO_LOOKUPS);
        return;
      }
      // The state machine checks the keys, so this node's copy need not be current.
      queueReader.stateKeys(jobLookups, timeLeft(), (found) =>
        found instanceof RequestError ? done(asNotApplied(found)) : send(found),
      );
    };
    const send = (located: Located): void => {
      const wallMs = Math.max(0, Math.floor(clock.wallMs()));
      proposals.propose(
        { ...command, jobs: { wallMs, writesNotes, ...located } },
        timeLeft(),
        settle,
      );
    };
    const settle: Done<CommandResult> = (result) => {
      if (result instanceof RequestError) {
        if (!writesNotes || !isQuotaRefusal(result) || !jobOperations.some(writesNote))
          return done(result);
        writesNotes = false;
        return locate();
      }
      const hasMoved = result.kind === "refused" && result.reason === "jobMoved";
      if (!hasMoved || clock.nowMs() >= dueMs) return done(result);
      reads.awaitApplied(result.index, timeLeft().timeoutMs, (applied) =>
        applied instanceof RequestError ? done(asNotApplied(applied)) : locate(),
      );
    };
    locate();
  }
}
