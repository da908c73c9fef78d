/**
 * Clients that watch. When a stream breaks, each goes on at another node. What they are told is
 * held against the model: every change once, in order, each revision whole, and nothing left out.
 */
import { RequestError } from "../../src/model/errors";
import type { KeySpan } from "../../src/model/txn";
import { type Revision, revision } from "../../src/model/types";
import type { Watch, WatchMessage } from "../../src/model/watch";
import type { Life } from "../../src/simulation/life";
import type { ClusterObserver, SimulatedNode } from "../../src/simulation/node";
import type { Seeded } from "../../src/simulation/seeded";
import { HISTORY_LEVEL } from "../../src/store/kv/kv-state";
import { installs } from "./marks";
import type { Run } from "./run";
import { changeText } from "./txn-model";

/** What a node breaks that tells a watcher too much, too little, or in a wrong order. */
export const WATCHES = "I21 watches";
/** What a cluster breaks in which a watcher does not hear of the latest changes. */
const HEARD = "L watches";

export interface WatchWish {
  readonly spans: readonly KeySpan[];
  /** null for the present. */
  readonly from: Revision | null;
  readonly wantsPrevious: boolean;
  /** How many messages its client takes before it rests for `restMs`. */
  readonly room: number;
  readonly restMs: number;
}

/** How long a node may take to begin. Units: ms. */
const TIMEOUT_MS = 500;
/** Until a client tries another node. Units: ms. */
const PAUSE_MS = 200;
/** A client that hears nothing for so long goes to another node. Units: ms. */
const SILENCE_MS = 3500;
/** Within which every watcher hears of the latest change. Units: ms. */
const HEARD_MS_MAX = 10_000;

/** One connection. */
interface Stream {
  readonly node: SimulatedNode;
  readonly life: Life;
  /** null until the node has answered. */
  watch: Watch | null;
  /** Messages since the last rest. */
  taken: number;
  isFull: boolean;
  fullSinceMs: number;
  /** Whether the node has nothing to tell it that it has not told. */
  isCurrent: boolean;
  heardMs: number;
}

export class Watchers {
  /** Nodes that clients find when progress is demanded: no client is slow then. */
  core: readonly SimulatedNode[] | null = null;
  readonly #run: Run;
  readonly #watchers: Watcher[] = [];

  constructor(run: Run) {
    this.#run = run;
  }

  readonly observer: ClusterObserver = {
    onEnded: (node) => {
      for (const watcher of this.#watchers) watcher.onEnded(node);
    },
    onChanged: (node, after, before) => {
      if (this.#watchers.length === 0 || !installs(node, after, before)) return;
      for (const watcher of this.#watchers) watcher.onReplaced(node);
    },
  };

  add(node: SimulatedNode, wish: WatchWish): void {
    const random = this.#run.cluster.random.fork(`watcher-${this.#watchers.length}`);
    const watcher = new Watcher(this.#run, wish, random);
    this.#watchers.push(watcher);
    watcher.begin(node);
  }

  /** Every watcher comes to hear of everything, wherever it was when the core was healed. */
  demandHeard(core: readonly SimulatedNode[]): void {
    const { cluster, order } = this.#run;
    const isKept = ({ running }: SimulatedNode) =>
      (running?.projection.level ?? 0) >= HISTORY_LEVEL;
    if (!core.every(isKept)) return;
    const { revision: latest } = order.model.present;
    const deaf = () => this.#watchers.filter(({ next }) => next === null || next <= latest);
    if (cluster.runUntil(() => deaf().length === 0, HEARD_MS_MAX)) return;
    const told = deaf().map(({ next }) => next);
    cluster.violate(HEARD, `watchers wait for revisions ${told}, and ${latest} is there`);
  }
}

class Watcher {
  /** It was told everything before this one; null until it has begun at the present. */
  next: Revision | null;
  readonly #run: Run;
  readonly #wish: WatchWish;
  readonly #random: Seeded;
  /** What it was told of a revision whose rest is to follow. */
  #part: string[] | null = null;
  #stream: Stream | null = null;

  constructor(run: Run, wish: WatchWish, random: Seeded) {
    this.#run = run;
    this.#wish = wish;
    this.#random = random;
    this.next = wish.from;
  }

  begin(node: SimulatedNode): void {
    const { clients, cluster, ghost, order } = this.#run;
    const { life } = node;
    const { nowMs: heardMs } = cluster.clock;
    const room = { taken: 0, isFull: false, fullSinceMs: 0 };
    const stream: Stream = { node, life, watch: null, ...room, isCurrent: false, heardMs };
    this.#stream = stream;
    this.#part = null;
    const { spans, wantsPrevious } = this.#wish;
    const { model } = order;
    const committed = Math.min(ghost.committedIndex, model.lastIndex);
    const { revision: floor = 0 } = model.expected(committed) ?? {};
    clients.watch(
      node,
      { spans, wantsPrevious, from: this.next },
      { timeoutMs: TIMEOUT_MS, sink: (message) => this.#hear(stream, message) },
      (end) => this.#onBegun(stream, end, floor),
    );
    this.#awaitSilence(stream);
  }

  onEnded(node: SimulatedNode): void {
    if (this.#stream?.node === node) this.#goOn();
  }

  /** A snapshot was installed, whose history may begin later than this has come. */
  onReplaced(node: SimulatedNode): void {
    if (this.#stream?.node === node) this.#stream.isCurrent = false;
  }

  /** `floor`: the last revision that was committed when it asked. */
  #onBegun(stream: Stream, end: Watch | RequestError | string, floor: number): void {
    const hasLeft = stream !== this.#stream;
    if (typeof end === "string" || end instanceof RequestError) {
      if (hasLeft) return;
      if (end instanceof RequestError && end.code === "compacted") {
        this.#onCompacted(end.facts.compactedRevision);
      }
      this.#goOn();
      return;
    }
    stream.watch = end;
    if (hasLeft) this.#close(stream);
    if (hasLeft || this.next !== null) return;
    this.next = revision((stream.node.running?.projection.revision ?? 0) + 1);
    if (this.next <= floor) this.#violate(`begins at ${this.next}, behind ${floor}`);
  }

  #hear(stream: Stream, message: WatchMessage): boolean {
    if (stream !== this.#stream) return true;
    if (this.#run.wrongCopies.has(stream.node)) {
      this.#goOn();
      return true;
    }
    stream.heardMs = this.#run.cluster.clock.nowMs;
    if (message.kind === "end") {
      this.#onEnd(stream, message);
      return true;
    }
    if (stream.isFull) this.#violate("is told more than it has room for");
    if (message.kind === "changes") this.#onChanges(message);
    else {
      this.#onProgress(message.revision);
      stream.isCurrent = true;
    }
    if (++stream.taken < this.#wish.room) return true;
    this.#rest(stream);
    return false;
  }

  #onChanges({ changes, more, revision: at }: Extract<WatchMessage, { kind: "changes" }>): void {
    const next = this.next ?? 0;
    if (at < next || (at > next && this.#part !== null)) {
      this.#violate(`is told of revision ${at}, and ${next} is next`);
    }
    if (more && changes.length === 0) this.#violate(`is told nothing of revision ${at}`);
    this.#passTo(at);
    const told = [...(this.#part ?? []), ...changes.map(changeText)];
    this.#part = more ? told : null;
    if (more) return;
    const expected = this.#changesAt(at).sort().join();
    if (expected === "" || told.sort().join() !== expected) {
      this.#violate(`is told ${told} of revision ${at}, not ${expected}`);
    }
    this.next = revision(at + 1);
  }

  /** "After progress R nothing at or below R comes": so all of that has come. */
  #onProgress(at: Revision): void {
    const next = this.next ?? 0;
    if (this.#part !== null || at < next - 1 || at > this.#run.order.model.present.revision) {
      this.#violate(`has come to revision ${at}, it is told, and ${next} is next`);
    }
    this.#passTo(revision(at + 1));
  }

  #onEnd(stream: Stream, message: Extract<WatchMessage, { kind: "end" }>): void {
    if (message.reason === "too_slow") {
      const { clock, recipe } = this.#run.cluster;
      const fullMs = stream.isFull ? clock.nowMs - stream.fullSinceMs : 0;
      if (fullMs < recipe.limits.watchStallMs) this.#violate(`is too slow after ${fullMs} ms`);
    }
    if (message.reason === "compacted") {
      // Under tight bounds a watch may be behind for a moment though its client is not.
      if (stream.isCurrent && !this.#run.scenario.setup.isCramped) {
        this.#violate(`has kept up and is ended by a compaction to ${message.compactedRevision}`);
      }
      this.#onCompacted(message.compactedRevision);
    }
    this.#goOn();
  }

  /** It begins anew with the oldest revision that it can have. */
  #onCompacted(oldest: Revision | undefined): void {
    const { compacted } = this.#run.order.model.present;
    if (this.next === null || oldest === undefined || this.next > compacted) {
      this.#violate(`cannot have revision ${this.next}, and only ${compacted} is compacted`);
    }
    this.next = oldest;
  }

  /** Nothing that it wants lies between the last revision that it was told and `at`. */
  #passTo(at: Revision): void {
    for (let missed = this.next ?? at; missed < at; missed = revision(missed + 1)) {
      if (this.#changesAt(missed).length > 0) this.#violate(`never hears of revision ${missed}`);
    }
    this.next = at;
  }

  #changesAt(at: Revision): string[] {
    const { spans, wantsPrevious } = this.#wish;
    return this.#run.order.model.changes.at(at, spans, wantsPrevious);
  }

  #rest(stream: Stream): void {
    const { cluster, watchers } = this.#run;
    stream.isFull = true;
    stream.fullSinceMs = cluster.clock.nowMs;
    stream.isCurrent = false;
    const resume = () => {
      stream.isFull = false;
      stream.taken = 0;
      stream.watch?.resume();
    };
    const restMs = watchers.core === null ? this.#wish.restMs : 0;
    cluster.clock.schedule(restMs, resume, stream.life);
  }

  #awaitSilence(stream: Stream): void {
    const { clock } = this.#run.cluster;
    clock.schedule(SILENCE_MS, () => {
      if (stream !== this.#stream) return;
      if (clock.nowMs - stream.heardMs >= SILENCE_MS) this.#goOn();
      else this.#awaitSilence(stream);
    });
  }

  #goOn(): void {
    const { cluster, watchers } = this.#run;
    if (this.#stream !== null) this.#close(this.#stream);
    this.#stream = null;
    cluster.clock.schedule(PAUSE_MS, () =>
      this.begin(this.#random.pick(watchers.core ?? cluster.nodes)),
    );
  }

  #close({ life, watch }: Stream): void {
    this.#run.cluster.clock.schedule(0, () => watch?.cancel(), life);
  }

  #violate(detail: string): never {
    const { node } = this.#stream ?? {};
    return this.#run.cluster.violate(WATCHES, `a watcher on node ${node?.id} ${detail}`);
  }
}
