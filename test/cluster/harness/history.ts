/** Records the operations of a real cluster's clients, for the linearizability checker. */

import { revision } from "../../../src/model/types";
import { type Answer, type Call, HistoryRecorder } from "../../checker/linearizability/history";
import { EVENT_MS_MAX } from "../../support/timeouts";
import type { KeyBody, Reply, WriteBody } from "./api-client";
import { eventually } from "./deadline";

/** The result of an operation. Values are unique, so each read identifies the write it saw. */
export type OperationResult =
  | { readonly kind: "answered"; readonly answer: Answer }
  /** The operation definitely had no effect. */
  | { readonly kind: "failed"; readonly code: string }
  | { readonly kind: "unknown"; readonly code: string };

/** A request, its client and its target node. */
export interface ClientRequest {
  readonly client: string;
  readonly node: number;
  readonly key: string;
  readonly call: Call;
}

/** An operation without a result, and how long the client waited for it. */
export interface FailedOperation {
  readonly node: number;
  readonly kind: "failed" | "unknown";
  readonly code: string;
  readonly tookMs: number;
}

type Refusal = Extract<Reply<unknown>, { ok: false }>;

/** An error that does not rule out an effect counts as an unknown outcome. */
const toErrorResult = ({ outcome, code }: Refusal): OperationResult => ({
  kind: outcome === "not_applied" ? "failed" : "unknown",
  code,
});

/** Converts the reply to a write into its result. */
export function toSetResult(reply: Reply<WriteBody>): OperationResult {
  if (reply.ok) return answered({ kind: "set", revision: reply.body.revision });
  if (reply.code !== "precondition_failed") return toErrorResult(reply);
  const modRevision = reply.currentRevision;
  return answered({ kind: "preconditionFailed", modRevision, revision: null });
}

/** Converts the reply to a read into its result. A failed read never has an effect. */
export function toGetResult(reply: Reply<Partial<KeyBody>>): OperationResult {
  return reply.ok ? toValueResult(reply.body) : { kind: "failed", code: reply.code };
}

/** Converts the body of a successful read into its result. */
export function toValueResult(body: Partial<KeyBody>): OperationResult {
  const { value, mod_revision: modRevision = null } = body;
  if (typeof value !== "string") return answered({ kind: "absent" });
  return answered({ kind: "value", value, modRevision });
}

const answered = (answer: Answer): OperationResult => ({ kind: "answered", answer });

/** Builds a compare-and-swap on the key's revision. Revision 0 means that the key is absent. */
export const compareAndSet = (value: string, modRevision: number): Call => ({
  kind: "set",
  value,
  condition:
    modRevision === 0
      ? { kind: "keyIsAbsent" }
      : { kind: "revisionIs", revision: revision(modRevision) },
});

export class LoadHistory {
  readonly failures: FailedOperation[] = [];
  /** How many sets were acknowledged. */
  written = 0;
  private readonly recorder = new HistoryRecorder();

  get operations() {
    return this.recorder.operations;
  }

  /** Runs an operation and records its start time, end time and result. */
  async record(
    { node, ...request }: ClientRequest,
    run: () => Promise<OperationResult>,
  ): Promise<OperationResult> {
    const invokedAt = performance.now();
    const pending = this.recorder.begin({ ...request, invokedAt });
    const result = await run();
    const now = performance.now();
    if (result.kind === "answered") pending.succeed(result.answer, now);
    else this.failures.push({ node, ...result, tookMs: now - invokedAt });
    if (result.kind === "failed") pending.fail(now);
    if (result.kind === "answered" && result.answer.kind === "set") this.written++;
    return result;
  }

  /** Waits until `count` more sets were acknowledged. */
  async moreWrites(count: number): Promise<void> {
    const total = this.written + count;
    await eventually(`${count} more writes`, EVENT_MS_MAX, () =>
      this.written >= total ? true : null,
    );
  }

  /** Returns the longest duration among the completed operations that started after `sinceMs`. */
  slowestMs(sinceMs = 0): number {
    const ended = this.operations.filter(
      ({ invokedAt, returnedAt }) => invokedAt >= sinceMs && Number.isFinite(returnedAt),
    );
    return Math.max(0, ...ended.map(({ invokedAt, returnedAt }) => returnedAt - invokedAt));
  }

  /** Returns a one-line summary for the test output. */
  summary(): string {
    const count = (kind: FailedOperation["kind"]) =>
      `${this.failures.filter((failure) => failure.kind === kind).length} ${kind}`;
    const counts = [`${this.written} written`, count("failed"), count("unknown")];
    return `${this.operations.length} operations: ${counts.join(", ")}`;
  }
}
