/**
 * Programs that watch through etcd's API. Beside its own watch, which lasts for the whole run, each
 * creates and cancels *companions* on the same stream. Any of them may accept fragments.
 */
import type { Message } from "../../../src/api/etcd/protocol/messages";
import { textToKey } from "../../../src/model/key";
import { spanOfPrefix } from "../../../src/model/txn";
import type { EtcdCall } from "../../../src/simulation/clients/client-etcd";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { WatchCheck, type Watched } from "../models/watch-check";
import { etcdItemText, etcdSpan, keyOfEtcd, revisionIn } from "./key-apis";
import { ADMIN_TOKEN } from "./programs";
import { PAUSE_MS, type Watching } from "./watch-programs";

type Response = Message<"WatchResponse">;

const PATH = "/etcdserverpb.Watch/Watch";
/** How often the program requests progress, and how many requests may stay unanswered. */
const PROGRESS_MS = 1000;
const UNANSWERED_MAX = 3;
const COMPANIONS_MAX = 2;
const OWN_ID = 1n;
/** The watch ID of a progress response, which applies to all watches. */
const ALL_IDS = -1n;

/** Resumes at another node after the last revision that it has seen, as etcd's clients do. */
export async function watchByEtcd(watching: Watching, first: SimulatedNode): Promise<void> {
  const { host, run } = watching;
  for (let node = first; ; node = run.programs.anyNode(host)) {
    await new Stream(watching, node).read();
    await host.sleep(PAUSE_MS);
  }
}

interface OpenWatch {
  readonly check: WatchCheck;
  /** Returns the node's lowest floor since the watch was requested. */
  readonly floor: () => number;
  isCreated: boolean;
}

class Stream {
  readonly #watching: Watching;
  readonly #node: SimulatedNode;
  readonly #call: EtcdCall<typeof PATH>;
  /** A watch stays here until the node confirms its cancellation. */
  readonly #watches = new Map<bigint, OpenWatch>();
  #lastId = 0n;
  /** The watch that has received only some fragments of a revision. */
  #unfinishedId: bigint | null = null;
  #unanswered = 0;
  #clearTimer = () => {};

  constructor(watching: Watching, node: SimulatedNode) {
    this.#watching = watching;
    this.#node = node;
    this.#call = watching.host.etcdStream(node, PATH, ADMIN_TOKEN);
  }

  /** Returns when the stream or the program's own watch has ended. */
  async read(): Promise<void> {
    const { check, run } = this.#watching;
    check.part = null;
    this.#create(this.#watching, check);
    this.#changeCompanions();
    this.#requestProgressLater();
    for (;;) {
      const response = await this.#call.receive().catch(run.programs.tolerate);
      if (response === null) break;
      this.#check(response);
      const isOwn = response.watch_id === OWN_ID || response.watch_id === ALL_IDS;
      if (isOwn && response.canceled) break;
      if (isOwn) this.#unanswered = 0;
    }
    this.#clearTimer();
    this.#call.cancel();
  }

  #create({ spans, wantsPrevious: prev_kv }: Watched, check: WatchCheck): void {
    const { host, run } = this.#watching;
    const watch_id = ++this.#lastId;
    const floor = run.watchers.floors.lowestFromNow(this.#node);
    this.#watches.set(watch_id, { check, floor, isCreated: false });
    const start_revision = check.next === null ? 0 : check.next + 1;
    const options = { watch_id, start_revision, prev_kv, fragment: host.random.chance(0.5) };
    this.#call.send({ create_request: { ...spans.map(etcdSpan)[0], ...options } });
  }

  #changeCompanions(): void {
    const { check, host, run, spans } = this.#watching;
    const { random } = host;
    for (const watch_id of this.#watches.keys()) {
      if (watch_id !== OWN_ID && random.chance(0.3))
        this.#call.send({ cancel_request: { watch_id } });
    }
    if (this.#watches.size > COMPANIONS_MAX || random.chance(0.3)) return;
    const companion = {
      spans: random.chance(0.5) ? spans : [spanOfPrefix(textToKey(""))],
      from: null,
      wantsPrevious: random.chance(0.5),
    };
    this.#create(companion, new WatchCheck(run, companion, `a companion of ${check.name}`));
  }

  #requestProgressLater(): void {
    this.#clearTimer = this.#watching.host.surroundings.after(PROGRESS_MS, () => {
      if (++this.#unanswered > UNANSWERED_MAX) return this.#call.cancel();
      this.#call.send({ progress_request: {} });
      this.#changeCompanions();
      this.#requestProgressLater();
    });
  }

  #check(response: Response): void {
    const { canceled, compact_revision, created, fragment, watch_id: id } = response;
    const own: WatchCheck = this.#watching.check;
    // Go's client would discard this response.
    if (this.#unfinishedId !== null && id !== this.#unfinishedId) {
      own.violate(`receives a response for ${id} between the fragments of ${this.#unfinishedId}`);
    }
    this.#unfinishedId = fragment ? id : null;
    if (id === ALL_IDS) {
      for (const { check, isCreated } of canceled ? [] : this.#watches.values()) {
        if (isCreated) check.onProgress(revisionIn(response));
      }
      return;
    }
    const watch = this.#watches.get(id);
    if (watch === undefined || watch.isCreated === created) {
      own.violate(`receives a response for ${id}, which is not open`);
    }
    if (compact_revision) watch.check.onCompacted(compact_revision - 1);
    if (canceled) this.#watches.delete(id);
    else if (created) {
      watch.isCreated = true;
      // As in etcd, a watch of the present starts at the revision of its node, which may lag.
      const floor = this.#watching.run.order.model.expected(watch.floor())?.revision ?? 0;
      watch.check.onStarted(revisionIn(response) + 1, floor);
    } else this.#checkEvents(watch.check, response);
  }

  #checkEvents(check: WatchCheck, { events, fragment }: Response): void {
    const { model } = this.#watching.run.order;
    const text = (item: Message<"KeyValue"> | null) => item && etcdItemText(model, item);
    const toText = ({ kv, prev_kv, type }: Message<"Event">) =>
      JSON.stringify([kv && keyOfEtcd(kv.key), type === "PUT" ? text(kv) : null, text(prev_kv)]);
    if (events.length === 0) check.violate("receives a response without events");
    // A watch that catches up gets several revisions in one response.
    for (const [revision, some] of Map.groupBy(events, ({ kv }) => (kv?.mod_revision ?? 0) - 1)) {
      check.onChanges(revision, some.map(toText), fragment);
    }
  }
}
