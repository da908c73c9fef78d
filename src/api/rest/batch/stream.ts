/**
 * A batch that stays open: `POST /v1/batch?stream=true`. The lines that arrive together form a
 * group, which is checked and counted like a request of its own. If a group is refused, or the node
 * stops, the stream runs nothing more. It sends the remaining outcomes and then an `end` line, so
 * the client knows that every operation without an outcome was not run.
 */

import { type RequestError, shuttingDown } from "../../../model/errors";
import {
  BATCH_SMALL_RESULTS_BYTES_MAX,
  BATCH_STREAM_PENDING_BYTES_MAX,
  BATCH_STREAM_PENDING_MAX,
  SMALL_BODY_BYTES_MAX,
  UNCOUNTED_BYTES_MAX,
} from "../../../model/limits";
import type { Release } from "../../../model/shares";
import type { CallOptions, Credentials, Service } from "../../service/service";
import { assertServing, authenticate } from "../http/admission";
import { toProblem } from "../http/problem";
import type { Replies } from "../http/replies";
import { type LineGroup, LineReader } from "./line-reader";
import { runOperation } from "./operations";
import { OutcomeWriter } from "./outcome-writer";
import type { BatchPace } from "./pace";

/** What the API does for every request, and a stream repeats for each group. */
export interface RequestRules {
  /** Returns the credentials as they were sent, which can expire while a stream is open. */
  credentialsOf(request: Request): Credentials;
  /** Returns the error for the client, and reports it to the node's log. */
  refuse(error: unknown, request: Request): RequestError;
  count(status: number, startedAtMs: number): void;
}

export interface StreamEnvironment {
  readonly service: Service;
  readonly replies: Replies;
  readonly rules: RequestRules;
  readonly pace: BatchPace;
}

export class OpenBatch {
  readonly body: ReadableStream<Uint8Array>;
  readonly #outcomes: OutcomeWriter;
  readonly #releaseSlot: Release;
  readonly #sentCredentials: Credentials;
  readonly #allowance = { bytes: BATCH_SMALL_RESULTS_BYTES_MAX };
  readonly #options: CallOptions;
  #positions = 0;
  /** The size of the lines whose outcomes are unwritten, and of those among them that have run. */
  #pendingBytes = 0;
  #completedBytes = 0;
  #sentHeaders = "";
  #hasEnded = false;
  #resumeReading: (() => void) | null = null;

  /** Throws `overloaded` or `shutting_down`. `timeoutMs` is the default of each operation. */
  constructor(
    private readonly environment: StreamEnvironment,
    private readonly request: Request,
    credentials: Credentials,
    timeoutMs: number,
    private readonly getBytesMax: number | null,
  ) {
    const { rules, service } = environment;
    if (service.node.status.leaving) throw shuttingDown();
    this.#releaseSlot = service.openStream(credentials, "batch", (error) => this.#evict(error));
    this.#sentCredentials = rules.credentialsOf(request);
    this.#options = {
      timeoutMs,
      connection: request,
      allowance: this.#allowance,
      countsResponse: true,
    };
    this.#outcomes = new OutcomeWriter(service.clock);
    this.body = this.#outcomes.stream({
      preface: () => this.#changedHeaders(),
      onWritten: () => this.#onWritten(),
      onClosed: () => this.#close(),
    });
    // The response's headers are sent with the first byte of its body.
    this.#outcomes.addLine(this.#changedHeaders());
    void this.#read();
  }

  async #read(): Promise<void> {
    const { pace, rules, service } = this.environment;
    const reader = this.request.body?.getReader();
    const lines = new LineReader();
    let startedAtMs = 0;
    try {
      for (let isLast = false; !isLast && !this.#hasEnded;) {
        // A read fails if the connection has closed, or if the body exceeds the server's limit.
        const part = await reader?.read().catch(() => null);
        if (part === null) return this.#outcomes.abort();
        startedAtMs = service.clock.nowMs();
        isLast = part?.done ?? true;
        lines.feed(part?.value ?? null);
        for (let group = lines.take(); group !== null && !this.#hasEnded; group = lines.take()) {
          if (!pace.tryStart(group.lines.length + group.blankLines)) await pace.nextTurn();
          if (group.blankLines > 0) this.#outcomes.addLine("\n");
          if (group.lines.length > 0) await this.#start(group, startedAtMs);
        }
      }
      this.#end(null);
    } catch (error) {
      const refusal = rules.refuse(error, this.request);
      rules.count(toProblem(refusal, "POST").status, startedAtMs);
      this.#end(refusal);
    }
  }

  /** Resolves when the operations have started. Meanwhile the rest of the body is not read. */
  async #start({ bytes, lines }: LineGroup, startedAtMs: number): Promise<void> {
    const { rules, service } = this.environment;
    while (this.#isFull && !this.#hasEnded) {
      await new Promise<void>((resolve) => {
        this.#resumeReading = resolve;
      });
    }
    assertServing(service, this.request);
    const admitted = authenticate(service, this.request, this.#sentCredentials);
    const credentials = admitted instanceof Promise ? await admitted : admitted;
    const release =
      bytes > UNCOUNTED_BYTES_MAX ? await this.#reserve(credentials, bytes) : undefined;
    if (this.#hasEnded) return release?.();
    const refuse = (error: unknown) => rules.refuse(error, this.request);
    const { getBytesMax } = this;
    const batch = { service, credentials, options: this.#options, getBytesMax, refuse };
    let running = lines.length;
    this.#pendingBytes += bytes;
    this.#outcomes.expect(running);
    for (const line of lines) {
      const position = this.#positions++;
      void runOperation(batch, line).then((outcome) => {
        if (--running === 0) {
          release?.();
          this.#completedBytes += bytes;
          rules.count(200, startedAtMs);
        }
        this.#outcomes.add(position, outcome);
      });
    }
  }

  #reserve(credentials: Credentials, bytes: number): Promise<Release | undefined> {
    // The line feed of the longest line would make it large.
    const options = { ...this.#options, bodyBytes: Math.min(bytes, SMALL_BODY_BYTES_MAX) };
    return this.environment.service.admitBody(credentials, options, "accessesKeys");
  }

  get #isFull(): boolean {
    return (
      this.#outcomes.pending >= BATCH_STREAM_PENDING_MAX ||
      this.#pendingBytes >= BATCH_STREAM_PENDING_BYTES_MAX
    );
  }

  #changedHeaders(): string {
    const headers = this.environment.replies.nodeHeadersJson();
    if (headers === this.#sentHeaders) return "";
    this.#sentHeaders = headers;
    return `{"headers":${headers}}\n`;
  }

  #onWritten(): void {
    if (!this.#outcomes.hasSmallUnsent) {
      // Without this refill, the results of a client that does not read soon count as medium.
      this.#allowance.bytes = BATCH_SMALL_RESULTS_BYTES_MAX;
      this.#pendingBytes -= this.#completedBytes;
      this.#completedBytes = 0;
    }
    this.#resumeReading?.();
  }

  /** A client that does not read would never get the `end` line, and keep its memory. */
  #evict(reason: RequestError): void {
    if (this.#outcomes.isBlocked) this.#outcomes.abort();
    else this.#end(reason);
  }

  #end(reason: RequestError | null): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    const problem = reason === null ? "null" : toProblem(reason, "POST").body;
    this.#outcomes.end(`{"end":${problem}}\n`);
    this.#resumeReading?.();
  }

  #close(): void {
    this.#hasEnded = true;
    this.#releaseSlot();
    this.#resumeReading?.();
  }
}
