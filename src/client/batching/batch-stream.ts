/**
 * One `POST /v1/batch?stream=true`, which carries the batches of a busy client.
 *
 * A proxy may buffer either direction, or stop forwarding the request once the response has begun.
 * So the stream takes no call until the node has echoed a blank line that was sent after its
 * response began. It is never repaired: after any trouble it retires, and another one replaces it.
 */

import { utf8Length } from "../../base/bytes";
import type { Attempts } from "../http/attempts";
import type { Duplex, DuplexListener, DuplexTransport } from "../http/duplex";
import type { FeatureSupport } from "../http/endpoint-support";
import { errorFromException } from "../http/error-mapping";
import type { ResponseHead } from "../http/transport";
import { isObject } from "../model/checks";
import { BATCH_STREAM_BYTES_MAX } from "../model/limits";
import {
  type BatchEntries,
  JSON_LINES,
  lineSplitter,
  type PendingAttempt,
  PendingBatch,
  parseOutcome,
} from "./pending-batch";

export interface StreamedBatchListener {
  /** Counts the batch as in flight. Returns a function to call when no attempt waits for it. */
  track(): () => void;
  /** Called for each attempt that the node has confirmed not to run. */
  sendAgain(attempt: PendingAttempt): void;
}

interface SentBatch {
  readonly batch: PendingBatch;
  /** The position after its last operation. */
  readonly end: number;
  readonly listener: StreamedBatchListener;
  readonly release: () => void;
}

export class BatchStream implements DuplexListener {
  state: "opening" | "open" | "retired" = "opening";
  readonly onText = lineSplitter((line) => this.receive(line));
  private readonly duplex: Duplex;
  private readonly support: FeatureSupport;
  /** The batches with attempts that still wait, in the order sent. */
  private readonly sent: SentBatch[] = [];
  private positions = 0;
  private bytes = 0;
  /** The node's headers, which it sends again when they change. */
  private head: ResponseHead | null = null;

  /** `timeout` is the server-side timeout of the operations that name none. */
  constructor(
    private readonly attempts: Attempts,
    transport: DuplexTransport,
    private readonly endpoint: string,
    readonly clusterId: string,
    private readonly timeout: string,
  ) {
    this.support = attempts.supportOf(endpoint).batchStream;
    this.support.record("refused");
    const headers = { "content-type": JSON_LINES, "x-balsa-cluster": clusterId };
    const url = `${endpoint}/v1/batch?stream=true&timeout=${timeout}`;
    this.duplex = transport.open(url, headers, this);
  }

  /** Returns false, and retires, if the stream has no capacity left for these entries. */
  send(entries: BatchEntries, listener: StreamedBatchListener): boolean {
    const batch = new PendingBatch(this.attempts, entries);
    const text = batch.encode(this.timeout);
    this.bytes += utf8Length(text);
    if (this.bytes > BATCH_STREAM_BYTES_MAX) {
      this.retire();
      return false;
    }
    this.positions += entries.length;
    const sent = { batch, end: this.positions, listener, release: listener.track() };
    this.sent.push(sent);
    this.duplex.write(text);
    // The connection may be dead. The other calls on it keep their own timeouts.
    batch.watch((hasTimedOut) => {
      if (hasTimedOut) this.support.record("refused");
      this.retire();
      if (batch.isSettled) this.remove(sent);
    });
    return true;
  }

  /** Takes no more calls, and closes once no attempt waits for it. */
  retire(): void {
    if (this.state === "open") this.duplex.end();
    else if (this.sent.length === 0) this.duplex.destroy();
    this.state = "retired";
  }

  onResponse(status: number, contentType: string | null): void {
    if (status === 200 && contentType === JSON_LINES) this.duplex.write("\n");
    else this.retire();
  }

  onIdle(): void {
    this.retire();
  }

  onClosed(cause: unknown): void {
    if (this.sent.length > 0) this.support.record("refused");
    this.close((attempt) => attempt.settle(errorFromException(cause, attempt.tried)));
  }

  private receive(line: string): void {
    try {
      const facts = line === "" ? undefined : this.attempts.readJson(line);
      if (facts === undefined) this.onEcho();
      else if (isObject(facts) && isObject(facts.headers)) this.onHeaders(facts.headers);
      else if (isObject(facts) && "end" in facts) this.onEnd(facts.end);
      else this.onOutcome(facts);
    } catch (thrown) {
      this.onClosed(thrown);
    }
  }

  private onEcho(): void {
    if (this.state !== "opening") return;
    this.state = "open";
    this.support.record("works");
  }

  private onHeaders(fields: Readonly<Record<string, unknown>>): void {
    const get = (name: string) => (typeof fields[name] === "string" ? fields[name] : null);
    this.head = { ok: true, status: 200, headers: { get } };
    this.attempts.supportOf(this.endpoint).recordHeader(get("x-balsa-supports"));
  }

  private onEnd(problem: unknown): void {
    if (problem !== null) this.support.record("refused");
    this.close((attempt, listener) => listener.sendAgain(attempt));
  }

  private onOutcome(facts: unknown): void {
    const outcome = parseOutcome(facts);
    const sent = this.sent.find(({ end }) => outcome.position < end);
    if (sent === undefined) return;
    const { batch, end } = sent;
    // The node has checked the cluster ID, but the client also learns from this who leads.
    if (this.head !== null && !batch.hasOutcome) {
      batch.otherCluster = this.attempts.cluster.checkResponse(this.head, this.endpoint);
    }
    batch.receive(outcome.position - (end - batch.size), outcome);
    if (batch.isSettled) this.remove(sent);
  }

  private remove(sent: SentBatch): void {
    this.sent.splice(this.sent.indexOf(sent), 1);
    sent.batch.stopWatching();
    sent.release();
    if (this.state === "retired" && this.sent.length === 0) this.duplex.destroy();
  }

  private close(resolve: (attempt: PendingAttempt, listener: StreamedBatchListener) => void): void {
    this.state = "retired";
    this.duplex.destroy();
    for (const sent of [...this.sent]) {
      for (const attempt of sent.batch.takePending()) resolve(attempt, sent.listener);
      this.remove(sent);
    }
  }
}
