/**
 * A simulated node as the services of the product use it. They await its answers, which virtual
 * time does not know: what awaits something goes on in an event of its own.
 */
import { drainMicrotasks } from "bun:jsc";
import type { NodeHandle } from "../../src/actors/node-handle";
import { NO_ACCESS } from "../../src/model/access";
import type { Command, CommandResult } from "../../src/model/command";
import { RequestError } from "../../src/model/errors";
import type { RenewalOptions } from "../../src/model/lease";
import { isWriting } from "../../src/model/txn";
import type { AccountId, LeaseId } from "../../src/model/types";
import type { Watch } from "../../src/model/watch";
import type { WaitClock } from "../../src/service/lock-attempt";
import type { Life } from "../../src/simulation/life";
import type { SimulatedNode } from "../../src/simulation/node";
import type { VirtualClock } from "../../src/simulation/virtual-clock";
import { HISTORY_LEVEL } from "../../src/store/kv/kv-state";
import type { Run } from "./run";

type Question<Answer> = Parameters<typeof SimulatedNode.prototype.ask<Answer | RequestError>>[1];

/** Whatever awaits something that has happened. */
export class Continuations {
  readonly #clock: VirtualClock;
  #isDue = false;
  #steps = 0;

  constructor(clock: VirtualClock) {
    this.#clock = clock;
  }

  /** Another one each time. */
  nextStep(): number {
    return ++this.#steps;
  }

  readonly goOnSoon = (): void => {
    if (this.#isDue) return;
    this.#isDue = true;
    this.#clock.schedule(0, () => {
      this.#isDue = false;
      drainMicrotasks();
    });
  };
}

export interface Client {
  /** Its own idempotency key, which also begins those that the product draws at random. */
  readonly id: string;
  /** When it first sent its request: its lease counts from then. Units: ms. */
  readonly sinceMs: number;
}

export class VirtualHandle {
  readonly asNode: NodeHandle;
  readonly clock: WaitClock;
  readonly #run: Run;
  readonly #node: SimulatedNode;
  readonly #life: Life;
  readonly #continuations: Continuations;
  readonly #client: Client;

  constructor(run: Run, node: SimulatedNode, client: Client, continuations: Continuations) {
    this.#run = run;
    this.#node = node;
    this.#life = node.life;
    this.#continuations = continuations;
    this.#client = client;
    const { clock } = run.cluster;
    this.clock = {
      nowMs: () => clock.nowMs,
      sleep: (ms, signal) =>
        new Promise((resolve) => {
          const wake = () => {
            resolve();
            continuations.goOnSoon();
          };
          clock.schedule(ms, wake, this.#life);
          signal.addEventListener("abort", wake, { once: true });
          if (signal.aborted) wake();
        }),
    };
    const handle = () => node.running?.actor.handle;
    const submit = this.#submit.bind(this);
    const methods: Partial<NodeHandle> = {
      electionTimeoutMs: run.cluster.recipe.timing.electionTimeoutMs,
      get access() {
        return handle()?.access ?? NO_ACCESS;
      },
      onAccessChanged: (listener) => handle()?.onAccessChanged(listener) ?? (() => {}),
      catchUp: (timeoutMs) => this.#catchUp(timeoutMs),
      transact: async (txn, { account, idempotencyKey, timeoutMs }) => {
        if (!isWriting(txn)) return this.#read(txn, timeoutMs);
        const command = { op: "txn", idempotencyKey, ...txn } as const;
        return { result: await submit(command, timeoutMs, account), results: null };
      },
      propose: submit,
      changeLease: submit,
      changeAccess: submit,
      renewLeases: (leases, options) => this.#renew(leases, options),
      lease: async (lease, options) => {
        await this.#catchUp(options.timeoutMs);
        const found = handle()?.lease(lease, { ...options, consistency: "stale" });
        return found ?? new Promise(() => {});
      },
      watch: (request, timeoutMs, sink) =>
        this.#ask<Watch>((actor, answer) =>
          actor.handle.beginWatch(request, { timeoutMs, sink }, answer),
        ),
    };
    this.asNode = methods as NodeHandle;
  }

  /** Where the process has ended, so has whatever awaited it there. */
  #ask<Answer>(question: Question<Answer>): Promise<Answer> {
    return new Promise((resolve, reject) => {
      if (this.#life.isOver) return;
      this.#node.ask<Answer | RequestError>((end) => {
        if (end === "lost" || end === "refused") return;
        if (end instanceof RequestError) reject(end);
        else resolve(end as Answer);
        this.#continuations.goOnSoon();
      }, question);
    });
  }

  #catchUp(timeoutMs: number): Promise<void> {
    return this.#ask<void>((actor, answer) =>
      actor.handle.whenReadable(timeoutMs, (error) => answer(error ?? undefined)),
    );
  }

  #read(txn: Parameters<NodeHandle["transact"]>[0], timeoutMs: number) {
    return this.#ask<Awaited<ReturnType<NodeHandle["transact"]>>>((actor, answer) =>
      actor.handle.whenReadable(timeoutMs, (error) => {
        const { projection } = this.#node.running ?? {};
        if (error !== null) answer(error);
        else if (projection) {
          const result = projection.read(txn);
          const results = result.kind === "txn" ? projection.resultsOf(txn, result) : null;
          answer({ result, results });
        }
      }),
    );
  }

  async #submit(asked: Command, timeoutMs: number, account?: AccountId): Promise<CommandResult> {
    const { id, sinceMs } = this.#client;
    const isRandom = asked.idempotencyKey !== null && asked.idempotencyKey !== id;
    const idempotencyKey = `${id}-${this.#continuations.nextStep()}`;
    const command = isRandom ? { ...asked, idempotencyKey } : asked;
    const result = await this.#ask<CommandResult>((actor, answer) =>
      actor.handle.submit(command as Command, timeoutMs, answer, account),
    );
    if (command.op === "grant" && result.kind === "granted") {
      this.#run.leaseHolders.count(result.lease, sinceMs + command.ttlMs);
    }
    return result;
  }

  async #renew(leases: readonly LeaseId[], options: RenewalOptions): Promise<readonly number[]> {
    const sentMs = this.#run.cluster.clock.nowMs;
    // As in the product, a node first has to learn that there are leases.
    const { level = 0 } = this.#node.running?.projection ?? {};
    if (level < HISTORY_LEVEL) await this.#catchUp(options.timeoutMs);
    const ttlsMs = await this.#ask<readonly number[]>((actor, answer) =>
      actor.handle.renewals.renew(leases, options, answer),
    );
    for (const [place, lease] of leases.entries()) {
      const ttlMs = ttlsMs[place] ?? 0;
      if (ttlMs > 0) this.#run.leaseHolders.count(lease, sentMs + ttlMs);
    }
    return ttlsMs;
  }
}
