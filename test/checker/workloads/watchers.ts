/**
 * Clients that watch, and continue at another node when a stream breaks. Most use an API. Slow ones
 * call the node directly, because the buffers of a connection would hide their backpressure.
 */

import { RequestError } from "../../../src/model/errors";
import { HISTORY_LEVEL } from "../../../src/model/levels";
import type { Revision } from "../../../src/model/types";
import type { Watch, WatchMessage } from "../../../src/model/watch";
import type { ClusterObserver, SimulatedNode } from "../../../src/simulation/node/node";
import type { Seeded } from "../../../src/simulation/runtime/seeded";
import type { SimulatedProcess } from "../../../src/simulation/runtime/simulated-process";
import { WATCH_DELIVERY } from "../check-names";
import { exchangeMs } from "../conditions";
import { installs } from "../marks";
import { AppliedFloors } from "../models/applied-floors";
import { changeText } from "../models/txn-model";
import { WatchCheck, type Watched } from "../models/watch-check";
import type { Run } from "../run";
import { watchByEtcd } from "./etcd-watchers";
import { maybeShareStreams } from "./shared-streams";
import { mirrorByRest, watchByRest } from "./watch-programs";

export interface WatcherOptions extends Watched {
  /** `mirror` is the REST client with `initial`. The default is `node`. */
  readonly via?: "node" | "rest" | "mirror" | "etcd";
  /** Number of messages that the client reads before it pauses for `restMs`. */
  readonly room: number;
  readonly restMs: number;
  /** See `Watching`. */
  readonly abortChance?: number;
}

/** Timeout for starting a watch. */
const TIMEOUT_MS = 500;
/** A start is forwarded, waits for the read round in flight, and needs a round of its own. */
const START_EXCHANGES = 3;
/** Delay before a client tries another node. */
const PAUSE_MS = 200;
/** A client switches nodes after this long without a message. */
const SILENCE_MS = 3500;
/** Deadline for every watcher to receive the latest change. */
const DELIVERY_MS_MAX = 10_000;

/** One connection. */
interface Stream {
  readonly node: SimulatedNode;
  readonly process: SimulatedProcess;
  /** null until the node has answered. */
  watch: Watch | null;
  /** Messages since the last rest. */
  taken: number;
  isFull: boolean;
  fullSinceMs: number;
  /** Whether the node has sent all pending events. */
  isCurrent: boolean;
  heardMs: number;
}

export class Watchers {
  readonly floors = new AppliedFloors();
  readonly #run: Run;
  readonly #watchers: Watcher[] = [];
  readonly #checks: { readonly check: WatchCheck; readonly process?: SimulatedProcess }[] = [];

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

  add(node: SimulatedNode, options: WatcherOptions): void {
    const run = this.#run;
    const { via = "node" } = options;
    const name = `watcher ${this.#checks.length} (${via})`;
    const watched = via === "etcd" ? { ...options, spans: options.spans.slice(0, 1) } : options;
    const check = new WatchCheck(run, watched, name);
    if (via === "node") {
      const watcher = new Watcher(run, options, check, run.cluster.random.fork(name));
      this.#watchers.push(watcher);
      this.#checks.push({ check });
      watcher.begin(node);
      return;
    }
    const { process } = run.programs.start("watcher", (host) => {
      const watching = { ...watched, run, host, check };
      if (via === "etcd") return watchByEtcd(watching, node);
      const client = maybeShareStreams(run, host, () => run.programs.longLivedClient(host, node));
      return (via === "rest" ? watchByRest : mirrorByRest)(watching, client);
    });
    this.#checks.push({ check, process });
  }

  /** Checks that every watcher catches up after the core is healed. */
  checkDelivered(core: readonly SimulatedNode[], slowMs = 0): void {
    const { cluster, order } = this.#run;
    const isKept = ({ running }: SimulatedNode) =>
      (running?.projection.level ?? 0) >= HISTORY_LEVEL;
    if (!core.every(isKept)) return;
    const { revision: latest } = order.model.present;
    const checks = this.#checks.flatMap(({ check, process }) => (process?.isOver ? [] : [check]));
    const stalled = () => checks.filter(({ next }) => next === null || next <= latest);
    if (cluster.runUntil(() => stalled().length === 0, DELIVERY_MS_MAX + slowMs)) return;
    const revisions = stalled().map(({ next }) => next);
    cluster.violate(
      WATCH_DELIVERY,
      `watchers still wait for revisions ${revisions}; the latest is ${latest}`,
    );
  }
}

class Watcher {
  readonly #run: Run;
  readonly #options: WatcherOptions;
  readonly #check: WatchCheck;
  readonly #random: Seeded;
  #stream: Stream | null = null;

  constructor(run: Run, options: WatcherOptions, check: WatchCheck, random: Seeded) {
    this.#run = run;
    this.#options = options;
    this.#check = check;
    this.#random = random;
  }

  begin(node: SimulatedNode): void {
    const { clients, cluster, committedRevision: floor } = this.#run;
    const { process } = node;
    const { nowMs: heardMs } = cluster.clock;
    const room = { taken: 0, isFull: false, fullSinceMs: 0 };
    const stream: Stream = { node, process, watch: null, ...room, isCurrent: false, heardMs };
    this.#stream = stream;
    this.#check.part = null;
    const { spans, wantsPrevious } = this.#options;
    // In the liveness phase, the timeout must be one that the hardware can meet.
    const { programs, scenario } = this.#run;
    const slowMs = programs.listening === null ? 0 : START_EXCHANGES * exchangeMs(scenario.setup);
    const timeoutMs = TIMEOUT_MS + slowMs;
    clients.watch(
      node,
      { spans, wantsPrevious, from: this.#check.next as Revision | null },
      { timeoutMs, sink: (message) => this.#onMessage(stream, message) },
      (end) => this.#onBegun(stream, end, floor),
    );
    this.#awaitSilence(stream);
  }

  onEnded(node: SimulatedNode): void {
    if (this.#stream?.node === node) this.#resume();
  }

  /** Handles an installed snapshot, whose history may start after the watch's position. */
  onReplaced(node: SimulatedNode): void {
    if (this.#stream?.node === node) this.#stream.isCurrent = false;
  }

  /** `floor` is the committed revision when the watch was requested. */
  #onBegun(stream: Stream, end: Watch | RequestError | string, floor: number): void {
    const hasLeft = stream !== this.#stream;
    if (typeof end === "string" || end instanceof RequestError) {
      if (hasLeft) return;
      if (end instanceof RequestError && end.code === "compacted") {
        this.#check.onCompacted(end.facts.compactedRevision);
      }
      this.#resume();
      return;
    }
    stream.watch = end;
    if (hasLeft) this.#close(stream);
    else this.#check.onStarted((stream.node.running?.projection.revision ?? 0) + 1, floor);
  }

  #onMessage(stream: Stream, message: WatchMessage): boolean {
    if (stream !== this.#stream) return true;
    if (this.#run.wrongCopies.has(stream.node)) {
      this.#resume();
      return true;
    }
    stream.heardMs = this.#run.cluster.clock.nowMs;
    if (message.kind === "end") {
      this.#onEnd(stream, message);
      return true;
    }
    if (stream.isFull) this.#check.violate("receives a message while its buffer is full");
    if (message.kind === "changes") {
      this.#check.onChanges(message.revision, message.changes.map(changeText), message.more);
    } else {
      this.#check.onProgress(message.revision);
      stream.isCurrent = true;
    }
    if (++stream.taken < this.#options.room) return true;
    this.#pause(stream);
    return false;
  }

  #onEnd(stream: Stream, message: Extract<WatchMessage, { kind: "end" }>): void {
    if (message.reason === "too_slow") {
      const { clock, recipe } = this.#run.cluster;
      const fullMs = stream.isFull ? clock.nowMs - stream.fullSinceMs : 0;
      if (fullMs < recipe.limits.watchStallMs)
        this.#check.violate(`is too slow after ${fullMs} ms`);
    }
    if (message.reason === "compacted") {
      // With low limits, a watch can lag briefly even if its client keeps up.
      if (stream.isCurrent && !this.#run.scenario.setup.isCramped) {
        this.#check.violate(
          `is not lagging but is canceled by a compaction to ${message.compactedRevision}`,
        );
      }
      this.#check.onCompacted(message.compactedRevision);
    }
    this.#resume();
  }

  #pause(stream: Stream): void {
    const { cluster, programs } = this.#run;
    stream.isFull = true;
    stream.fullSinceMs = cluster.clock.nowMs;
    stream.isCurrent = false;
    const resume = () => {
      stream.isFull = false;
      stream.taken = 0;
      stream.watch?.resume();
    };
    const restMs = programs.listening === null ? this.#options.restMs : 0;
    cluster.clock.schedule(restMs, resume, stream.process);
  }

  #awaitSilence(stream: Stream): void {
    const { clock } = this.#run.cluster;
    clock.schedule(SILENCE_MS, () => {
      if (stream !== this.#stream) return;
      if (clock.nowMs - stream.heardMs >= SILENCE_MS) this.#resume();
      else this.#awaitSilence(stream);
    });
  }

  #resume(): void {
    const { cluster, programs } = this.#run;
    if (this.#stream !== null) this.#close(this.#stream);
    this.#stream = null;
    cluster.clock.schedule(PAUSE_MS, () =>
      this.begin(this.#random.pick(programs.listening ?? cluster.nodes)),
    );
  }

  #close({ process, watch }: Stream): void {
    this.#run.cluster.clock.schedule(0, () => watch?.cancel(), process);
  }
}
