/** One watch stream to one server. It records the responses of each watch. */
import type { Draft } from "../../../../src/api/etcd/protocol/messages";
import { EVENT_MS_MAX } from "../../../support/timeouts";
import { within } from "../../harness/deadline";
import type { Connection, Reply, Stream } from "./connection";
import { bytes } from "./requests";

/** etcd ignores a progress request while a watch catches up, so it is repeated. */
const PROGRESS_RETRY_MS = 40;

export class Watcher {
  /** The IDs of the watches that were created and not canceled. */
  readonly active = new Set<string>();
  readonly #stream: Stream;
  #responses: Reply[] = [];
  readonly #compacted: string[] = [];
  #confirmation: Reply | null = null;
  #progress: Reply | null = null;
  #failure: Reply | null = null;
  #wake = () => {};

  constructor(connection: Connection, token: string | undefined) {
    this.#stream = connection.open("Watch", token, (reply) => this.#receive(reply));
    this.#stream.ended.then((error) => {
      this.#failure = error ?? { error: "the stream has ended" };
      this.#wake();
    });
  }

  #receive(reply: Reply): void {
    const { canceled, compact_revision, created, watch_id: id = "0" } = reply;
    if (created) this.#confirmation = reply;
    else if (id === "-1") this.#progress = reply;
    else this.#responses.push(reply);
    if (compact_revision) this.#compacted.push(id);
    else if (canceled) this.active.delete(id);
    else if (created) this.active.add(id);
    this.#wake();
  }

  /** Waits until `isDone` holds or the stream fails. Returns false after `timeoutMs`. */
  async #until(isDone: () => boolean, timeoutMs = EVENT_MS_MAX): Promise<boolean> {
    const done = new Promise<true>((resolve) => {
      this.#wake = () => (isDone() || this.#failure !== null) && resolve(true);
    });
    this.#wake();
    return (await within(timeoutMs, done)) !== null;
  }

  /** Returns the confirmation, or the error of the stream. */
  async create(create_request: Draft<"WatchCreateRequest">): Promise<Reply> {
    this.#confirmation = null;
    this.#stream.send({ create_request });
    await this.#until(() => this.#confirmation !== null);
    return this.#confirmation ?? this.#failure ?? { error: "no confirmation" };
  }

  async cancel(id: string): Promise<void> {
    this.#stream.send({ cancel_request: { watch_id: BigInt(id) } });
    if (await this.#until(() => !this.active.has(id))) return;
    throw new Error(`the cancellation of watch ${id} got no response`);
  }

  /**
   * Waits for all events up to `revision`, and returns the progress notification that proves it.
   * Returns null if no watch is left.
   */
  async catchUp(revision: number): Promise<Reply | null> {
    const hasArrived = () => Number(this.#progress?.header.revision) >= revision;
    for (let waitedMs = 0; waitedMs < EVENT_MS_MAX; waitedMs += PROGRESS_RETRY_MS) {
      // etcd reports no progress until the client has canceled every compacted watch.
      for (const id of this.#compacted.splice(0)) await this.#cancelCompacted(id);
      if (this.#failure !== null) return this.#failure;
      if (this.active.size === 0) return null;
      if (hasArrived()) return this.#progress;
      this.#stream.send({ progress_request: {} });
      await this.#until(() => hasArrived() || this.#compacted.length > 0, PROGRESS_RETRY_MS);
    }
    throw new Error(`the watches did not reach revision ${revision}`);
  }

  /** Also records whether the ID is still in use. ID 0 cannot be requested. */
  async #cancelCompacted(id: string): Promise<void> {
    if (id !== "0") {
      const refusal = await this.create({ key: bytes("a"), watch_id: BigInt(id) });
      this.#responses.push({ watch_id: id, refusal });
    }
    await this.cancel(id);
  }

  /** Returns the responses since the last call, by watch ID. */
  take(): Partial<Record<string, Reply[]>> {
    return Object.groupBy(this.#responses.splice(0), ({ watch_id = "0" }) => watch_id);
  }

  close(): void {
    this.#stream.cancel();
  }
}
