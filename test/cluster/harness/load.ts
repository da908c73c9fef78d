/** Many clients at once: reads, sets, retried sets and compare-and-sets on a few shared keys. */
import type { Call } from "../../checker/linearizability/history";
import { type SeededRandom, seededRandom } from "../../support/seeded-random";
import { ApiClient, type WriteOptions } from "./api-client";
import type { Cluster } from "./cluster";
import { pause } from "./deadline";
import {
  compareAndSet,
  LoadHistory,
  type OperationResult,
  toGetResult,
  toSetResult,
  toValueResult,
} from "./history";
import type { NodeProcess } from "./node-process";

export interface LoadOptions {
  readonly clients?: number;
  /** A client's pause between two operations. */
  readonly thinkTimeMs?: number;
  readonly requestTimeoutMs?: number;
  /** Clients retry on other nodes, with an idempotency key, until they get a response. */
  readonly persistent?: boolean;
}

const DEFAULTS = { clients: 64, thinkTimeMs: 10, requestTimeoutMs: 2_000, persistent: false };
/** Few keys are in use at a time, so that clients conflict. */
const KEYS_AT_ONCE = 8;
/** The keys change after this many operations, to keep each key's history checkable. */
const OPERATIONS_PER_KEY_SET = 1_500;
/** Number of retries after which a write's outcome is recorded as unknown. */
const RETRIES_MAX = 20;
const RETRY_PAUSE_MS = 50;

/** One client, which fails over when its node does not respond. */
class LoadClient {
  private client: ApiClient | null = null;
  private turn: number;

  constructor(
    private readonly load: Load,
    readonly id: number,
    private readonly random: SeededRandom,
  ) {
    this.turn = id;
  }

  async live(): Promise<void> {
    while (!this.load.stopping) {
      const result = await this.membershipRequest(this.load.nextKey(this.random));
      if (result.kind !== "answered") await this.moveOn();
      await pause(this.load.options.thinkTimeMs * 2 * this.random.random());
    }
    this.client?.close();
  }

  private membershipRequest(key: string): Promise<OperationResult> {
    const chance = this.random.random();
    if (chance < 0.4) return this.get(key);
    if (chance < 0.6) return this.set(key, { isRetried: this.isPersistent });
    if (chance < 0.75) return this.set(key, { isRetried: true });
    return this.readThenCompareAndSet(key);
  }

  private note(
    key: string,
    call: Call,
    act: () => Promise<OperationResult>,
  ): Promise<OperationResult> {
    const request = { client: `client ${this.id}`, node: this.node.id, key, call };
    return this.load.history.record(request, act);
  }

  private get(key: string): Promise<OperationResult> {
    const attempt = async () => toGetResult(await this.connected().get(key, this.requestOptions));
    return this.note(key, { kind: "get" }, () =>
      this.isPersistent ? this.retry(attempt) : attempt(),
    );
  }

  private set(
    key: string,
    { isRetried }: { readonly isRetried: boolean },
  ): Promise<OperationResult> {
    const value = this.load.nextValue();
    return this.note(key, { kind: "set", value, condition: null }, () =>
      this.send(key, value, { isRetried }),
    );
  }

  /** Sends a write. A write that may be retried carries an idempotency key. */
  private send(
    key: string,
    value: string,
    { isRetried, ...condition }: WriteOptions & { readonly isRetried: boolean },
  ): Promise<OperationResult> {
    const options = { ...this.requestOptions, ...condition };
    const attempt = async (more: WriteOptions) =>
      toSetResult(await this.connected().set(key, value, { ...options, ...more }));
    return isRetried ? this.retry(() => attempt({ idempotencyKey: value })) : attempt({});
  }

  /** Retries on the next node until the outcome is known. */
  private async retry(attempt: () => Promise<OperationResult>): Promise<OperationResult> {
    for (let tries = 0; tries < RETRIES_MAX; tries++) {
      const result = await attempt();
      if (result.kind === "answered") return result;
      await this.moveOn();
      await pause(RETRY_PAUSE_MS);
    }
    // Earlier attempts may have taken effect even if the last one was rejected.
    return { kind: "unknown", code: "retried" };
  }

  /** Reads a key and then writes it on the condition that it is unchanged. */
  private async readThenCompareAndSet(key: string): Promise<OperationResult> {
    const read = await this.get(key);
    if (read.kind !== "answered") return read;
    const seen = read.answer.kind === "value" ? (read.answer.modRevision ?? 0) : 0;
    const value = this.load.nextValue();
    const condition = seen === 0 ? { ifNoneMatch: true } : { ifMatch: seen };
    return this.note(key, compareAndSet(value, seen), () =>
      this.send(key, value, { ...condition, isRetried: this.isPersistent }),
    );
  }

  private get isPersistent() {
    return this.load.options.persistent;
  }

  private get requestOptions() {
    return { timeoutMs: this.load.options.requestTimeoutMs };
  }

  private get node(): NodeProcess {
    const { nodes } = this.load.cluster;
    const node = nodes[this.turn % nodes.length];
    if (!node) throw new Error("a cluster without nodes");
    return node;
  }

  private connected(): ApiClient {
    this.client ??= new ApiClient(this.node.apiPort);
    return this.client;
  }

  private async moveOn(): Promise<void> {
    this.client?.close();
    this.client = null;
    this.turn++;
    await pause(RETRY_PAUSE_MS * this.random.random());
  }
}

let loads = 0;

/** A load that runs until `stopping` is set. */
class Load {
  readonly history = new LoadHistory();
  readonly options: typeof DEFAULTS;
  stopping = false;
  /** Unique, because a later load may run on the same cluster. */
  private readonly name = `load-${++loads}`;
  private operations = 0;
  private values = 0;
  private readonly clientRuns: readonly Promise<void>[];

  constructor(
    readonly cluster: Cluster,
    options: LoadOptions,
  ) {
    this.options = { ...DEFAULTS, ...options };
    const random = seededRandom("load");
    this.clientRuns = Array.from({ length: this.options.clients }, (_, id) =>
      new LoadClient(this, id, random).live(),
    );
  }

  nextKey(random: SeededRandom): string {
    const keySet = Math.floor(this.operations++ / OPERATIONS_PER_KEY_SET);
    return `${this.name}/${keySet}/${random.below(KEYS_AT_ONCE)}`;
  }

  nextValue(): string {
    return `${this.name}-${++this.values}`;
  }

  /** Stops the clients and waits for the operations in flight. */
  async stop(): Promise<void> {
    this.stopping = true;
    await Promise.all(this.clientRuns);
  }

  /** Reads every key once more, to reveal lost writes. */
  async readEveryKey(): Promise<void> {
    const keys = new Set(this.history.operations.map(({ key }) => key));
    for (const key of keys) {
      const node = this.cluster.inTurn();
      const request = {
        client: "the last reader",
        node: node.id,
        key,
        call: { kind: "get" },
      } as const;
      await this.history.record(request, async () =>
        toValueResult(await this.cluster.read(node, key)),
      );
    }
  }
}

/** Runs `scenario` under load and returns the history, including a final read of every key. */
export async function underLoad(
  cluster: Cluster,
  scenario: (history: LoadHistory) => Promise<void>,
  options: LoadOptions = {},
): Promise<LoadHistory> {
  const load = new Load(cluster, options);
  try {
    await scenario(load.history);
  } finally {
    await load.stop();
  }
  await load.readEveryKey();
  return load.history;
}
