/**
 * A real node on a simulated disk, network and clock, for the quick tests of the front ends.
 * Only this file knows the node's interface. Virtual time passes while the node works on a request
 * and when a test calls `run`; otherwise it stands still, so no lease expires on a slow machine.
 */

import { defaultLimits, type NodeLimits } from "../../../src/actors/limits";
import type { NodeHandle } from "../../../src/actors/node-handle";
import { OPERATOR } from "../../../src/model/access";
import type { CommandResult } from "../../../src/model/command";
import type { NodeRequest } from "../../../src/model/request";
import { clusterId, type KeyValue, type LogEntry, nodeId } from "../../../src/model/types";
import { SimulatedCluster, tinyStore } from "../../../src/simulation/cluster/cluster";
import { trusted } from "../../../src/simulation/cluster/pending-request";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { overriding } from "../../../src/simulation/runtime/overriding";
import type { ScheduledEvent } from "../../../src/simulation/runtime/simulated-process";
import { executed, proposed } from "../../support/awaited";
import { holdLevel } from "../../support/held-level";
import { inspect } from "../../support/inspect";
import { readRange } from "../../support/projection-reads";

/** Events with a longer delay are timers. Shorter ones are work in progress, which runs at once. */
const WORK_DELAY_MS_MAX = 5;
/** How far time advances per turn of the event loop while a request waits for a timer. */
const WAIT_STEP_MS = 25;
const HOUR_MS = 3_600_000;
const TIMING = { electionTimeoutMs: 500, heartbeatIntervalMs: 100 };
/** Captured here because some tests install fake timers. */
const nextTurn = setImmediate;

export interface TestNodeOptions {
  /** With more than one node, the node under test is a follower and node 2 leads. */
  readonly nodes?: number;
  /** Whether the nodes talk through the production links, with their limits on frames. */
  readonly streams?: boolean;
  readonly clusterId?: string;
  readonly limits?: Partial<NodeLimits>;
  /** The nodes that keep the cluster at level 0; see `holdLevel`. */
  readonly held?: "leader" | "all";
}

/** Starts a cluster and returns node 1 once the cluster is ready. */
export function testNode(options: TestNodeOptions = {}): TestNode {
  const leaderId = nodeId((options.nodes ?? 1) === 1 ? 1 : 2);
  for (let seed = 1; ; seed++) {
    const cluster = new SimulatedCluster({
      seed,
      nodes: options.nodes ?? 1,
      streams: options.streams,
      clusterId: clusterId(options.clusterId ?? "c0ffee"),
      timing: TIMING,
      limits: { ...defaultLimits, renewalsEveryMs: 1, ...options.limits },
      storeLimits: { ...tinyStore, segmentBytesMax: 128 * 1024, snapshotBlockBytes: 64 * 1024 },
      compaction: { snapshotIntervalMs: HOUR_MS, snapshotEntries: 100_000 },
    });
    if (options.held) holdLevel(cluster, ({ id }) => options.held === "all" || id === leaderId);
    // A head start usually wins the election.
    cluster.node(leaderId).boot();
    cluster.runUntil(() => cluster.leader() !== null, TIMING.electionTimeoutMs);
    cluster.boot();
    cluster.runUntil(() => cluster.leader() !== null, 10_000);
    if (cluster.leader()?.id !== leaderId) continue;
    const hasLevel = ({ running }: SimulatedNode) => running.projection.level > 0;
    if (!options.held) cluster.runUntil(() => cluster.nodes.every(hasLevel), 10_000);
    cluster.run(2 * TIMING.heartbeatIntervalMs);
    return new TestNode(new Driver(cluster), cluster.first);
  }
}

/** Advances the virtual clock while there is work to do. */
class Driver {
  /** Requests that have no response yet. */
  pending = 0;
  isFrozen = false;
  #work: ScheduledEvent[] = [];
  #isAwake = false;
  #isWaiting = false;

  constructor(readonly cluster: SimulatedCluster) {
    const { clock } = cluster;
    const schedule = clock.schedule.bind(clock);
    clock.schedule = (delayMs, ...rest) => {
      const event = schedule(delayMs, ...rest);
      if (delayMs <= WORK_DELAY_MS_MAX) {
        this.#work.push(event);
        this.wake();
      }
      return event;
    };
  }

  wake(): void {
    if (this.#isAwake) return;
    this.#isAwake = true;
    queueMicrotask(() => {
      if (!this.isFrozen) this.finishWork();
      this.#isAwake = false;
      this.#waitForTimers();
    });
  }

  finishWork(): void {
    while (this.#work.length > 0) {
      for (const event of this.#work.splice(0)) {
        while (!event.isCancelled && this.cluster.step(event.dueUs / 1000));
      }
    }
    for (const { end } of this.cluster.nodes) if (end?.kind === "stopped") throw end.reason;
  }

  #waitForTimers(): void {
    if (this.#isWaiting || this.pending === 0 || this.isFrozen) return;
    this.#isWaiting = true;
    nextTurn(() => {
      this.#isWaiting = false;
      if (this.pending > 0 && !this.isFrozen) this.cluster.run(WAIT_STEP_MS);
      this.wake();
    });
  }
}

/** A request that reached the node. */
export interface SeenRequest {
  readonly kind: string;
  readonly timeoutMs: number;
  readonly consistency?: string;
  readonly [detail: string]: unknown;
}
/** Runs in place of a request. `proceed` passes the request on to the node. */
export type Interceptor = (request: SeenRequest, proceed: () => Promise<unknown>) => unknown;

export class TestNode {
  /** What the service is built on. */
  readonly handle: NodeHandle;
  /** Every request that reached the node, in order. */
  readonly requests: SeenRequest[] = [];
  /** The hook for conditions that a test cannot cause for real. */
  intercept: Interceptor | null = null;
  /** Replaces members of `handle` or of its `status`, such as `metrics`. */
  readonly overrides: Partial<NodeHandle & NodeHandle["status"]> = {};
  /** The last index of the log when the test began. */
  readonly startIndex: number;
  /** How many pinned copies of the state, such as backups, have not been released. */
  pinnedCopies = 0;
  readonly #driver: Driver;

  constructor(
    driver: Driver,
    readonly simulated: SimulatedNode,
  ) {
    this.#driver = driver;
    this.startIndex = this.projection.appliedIndex;
    this.#countPinnedCopies();
    const status = overriding(simulated.running.actor.handle.status, this.overrides);
    this.handle = new Proxy(simulated.running.actor.handle, {
      get: (real, name: string) => {
        if (name in this.overrides) return this.overrides[name];
        if (name === "status") return status;
        const member = real[name];
        if (typeof member !== "function") return member;
        if (["execute", "watch", "admit", "awaitSlot"].includes(name)) {
          return (request, context, ...rest) => {
            const done = rest.pop();
            const { account, timeoutMs } = Object(context);
            const seen = name === "execute" ? { ...request, account, timeoutMs } : undefined;
            const execute = () =>
              new Promise((resolve, reject) => {
                const settle = (end) => (end instanceof Error ? reject(end) : resolve(end));
                real[name](request, context, ...rest, settle);
              });
            Promise.resolve(this.#call(seen, execute)).then(done, done);
          };
        }
        return member.bind(real);
      },
    });
  }

  get cluster(): SimulatedCluster {
    return this.#driver.cluster;
  }
  get projection() {
    return this.simulated.running.projection;
  }
  get term(): number {
    return inspect(this.simulated).context.currentTerm;
  }
  get watchCount(): number {
    return inspect(this.simulated).watches.count;
  }
  get reads(): readonly SeenRequest[] {
    return this.seen("range", "history");
  }

  /** The current keys, in order. */
  get items(): ReadonlyMap<string, KeyValue> {
    const items = readRange(this.projection, { key: "", end: "" }).items();
    return new Map(items.map((item) => [item.key, item]));
  }

  /** The entries that the log has gained since the test began. */
  get entries(): readonly LogEntry[] {
    const { actor, log } = this.simulated.running;
    const { lastIndex } = inspect(actor).context.log;
    const entries = [];
    while (this.startIndex + entries.length < lastIndex) {
      entries.push(...log.read(this.startIndex + entries.length + 1, lastIndex, 2 ** 30));
    }
    return entries;
  }

  /** The term and index of the test's `count`th entry, as the response to a write has them. */
  position(count: number) {
    return { term: this.term, index: this.startIndex + count };
  }

  /** The requests of some kinds that reached the node. */
  seen(...kinds: readonly string[]): readonly SeenRequest[] {
    return this.requests.filter(({ kind }) => kinds.includes(kind));
  }

  /** Intercepts the requests of one kind. */
  on(kind: string, interceptor: Interceptor): void {
    this.intercept = (request, proceed) =>
      request.kind === kind ? interceptor(request, proceed) : proceed();
  }

  /** Commits a command directly, without a front end and without checking rights. */
  commit(command: object, account?: number): Promise<CommandResult> {
    const whole = { idempotencyKey: null, ...command };
    return this.#call(undefined, () => proposed(this.simulated, whole, account));
  }

  /** Executes a request directly, without a front end. It is not recorded or intercepted. */
  execute(request: NodeRequest) {
    return this.#call(undefined, () => executed(this.simulated, request));
  }

  async grant(ttlMs = 5000, lease: number | bigint = 0) {
    return (await this.commit({ op: "grant", lease, ttlMs })).lease;
  }

  revoke(lease: number | bigint) {
    return this.commit({ op: "revoke", leases: [lease], isExpiry: false });
  }

  /** Sets text values in one transaction, and returns its revision. */
  async put(pairs: readonly (readonly [key: string, text: string])[], lease = 0) {
    const success = pairs.map(([key, text]) => {
      return { op: "put", key, value: { kind: "text", text }, lease, wantsPrevious: false };
    });
    return (await this.commit({ op: "txn", compares: [], success, failure: [] })).revision;
  }

  /** Removes an account as an operator with access to the node would. */
  removeAccount(name: string) {
    const { access, index: expectedIndex } = this.projection.access;
    const accounts = access.accounts.filter((account) => account.name !== name);
    return this.commit({ op: "access", expectedIndex, access: { ...access, accounts } }, OPERATOR);
  }

  /** Another node of the same cluster. */
  peer(id: number): TestNode {
    return new TestNode(this.#driver, this.cluster.node(nodeId(id)));
  }

  /** Lets virtual time pass. */
  run(ms: number): void {
    this.cluster.run(ms);
    this.#driver.finishWork();
  }

  /** Stops virtual time, so that requests stay in progress. Returns a function to resume it. */
  freeze(): () => void {
    this.#driver.isFrozen = true;
    return () => {
      this.#driver.isFrozen = false;
      this.#driver.wake();
    };
  }

  /** Makes every request fail with `error`. */
  failWith(error: Error): void {
    this.intercept = () => Promise.reject(error);
  }

  /** Cuts this node off from its peers and waits until it has noticed. */
  isolate(): void {
    const others = this.cluster.nodes.filter((node) => node !== this.simulated);
    this.cluster.network.partition([[this.simulated.id], others.map(({ id }) => id)]);
    this.run(10 * TIMING.electionTimeoutMs);
  }

  reconnect(): void {
    this.cluster.network.heal();
    this.run(10 * TIMING.electionTimeoutMs);
  }

  /** Holds back all messages to this node for a moment, so that it misses the next writes. */
  fallBehind(ms = 300): void {
    for (const { id } of this.cluster.nodes) this.cluster.network.clog(id, this.simulated.id, ms);
  }

  /** Makes this follower stop applying commits. Returns a function to resume it. */
  stopApplying(): () => void {
    const { applier } = inspect(this.simulated);
    applier.applyThrough = () => {};
    return () => Reflect.deleteProperty(applier, "applyThrough");
  }

  /** Makes this follower lag by one entry until it notices. Returns a function to end the lag. */
  lag(): () => void {
    const resume = this.stopApplying();
    const leader = this.peer(this.cluster.leader().id);
    // Unlike a lease, a session does not make the leader record the time in further entries.
    const command = { op: "openSession", idempotencyKey: null, nonce: "n".repeat(11) } as const;
    void leader.commit(command);
    this.run(defaultLimits.lagMsMax + 1000);
    return () => {
      resume();
      void leader.commit(command);
      this.run(2000);
    };
  }

  /** Starts a write whose disk sync takes `ms`. With `proposalsMax: 1` it fills the node. */
  startSlowWrite(ms: number): void {
    const { disk, running } = this.simulated;
    disk.syncDelayMs = () => ms;
    const grant = { op: "grant", idempotencyKey: null, lease: 0, ttlMs: HOUR_MS } as const;
    inspect(running).proposals.propose(grant, trusted(60_000), () => {});
    this.run(0);
    disk.syncDelayMs = () => 0;
  }

  /** Replaces some members of every response to one kind of request. */
  alter(kind: string, members: object): void {
    this.on(kind, async (_, proceed) => ({ ...(await proceed()), ...members }));
  }

  /** Kills and starts the process. The new one needs a new API. */
  restart(): TestNode {
    this.simulated.kill();
    this.simulated.boot();
    this.run(4 * TIMING.electionTimeoutMs);
    return this.peer(this.simulated.id);
  }

  /** Writes and takes snapshots until the log no longer has its first entry. */
  async truncateLog(): Promise<void> {
    const { actor } = this.simulated.running;
    while (inspect(actor).context.log.baseIndex === 0) {
      await this.put([["filler", "v".repeat(2 ** 17)]]);
      await this.execute({ kind: "snapshot" });
      this.run(1000);
    }
  }

  /** Begins to shut down. */
  stop(): void {
    void this.simulated.running.actor.stop();
  }

  #call(request: SeenRequest | undefined, call: () => unknown): unknown {
    const proceed = () => {
      const result = call();
      if (!(result instanceof Promise)) return result;
      this.#driver.pending++;
      this.#driver.wake();
      return result.finally(() => this.#driver.pending--);
    };
    if (request === undefined) return proceed();
    this.requests.push(request);
    return this.intercept === null ? proceed() : this.intercept(request, proceed);
  }

  #countPinnedCopies(): void {
    const { projection } = this;
    const counted =
      <Args extends unknown[], View extends { release(): void }>(open: (...args: Args) => View) =>
      (...args: Args): View => {
        const copy = open(...args);
        const release = copy.release.bind(copy);
        this.pinnedCopies++;
        copy.release = () => {
          this.pinnedCopies--;
          release();
        };
        return copy;
      };
    projection.openView = counted(projection.openView.bind(projection));
    projection.openBackupView = counted(projection.openBackupView.bind(projection));
  }
}
