/**
 * Clients that take turns by locks. They use the product's own lock service, for which time is
 * virtual: see `VirtualHandle`.
 */
import { RequestError } from "../../src/model/errors";
import { keyOfText } from "../../src/model/key";
import { logIndex, type Revision } from "../../src/model/types";
import type { HeldLock } from "../../src/service/lock-attempt";
import { LockService } from "../../src/service/locks";
import type { SimulatedNode } from "../../src/simulation/node";
import type { Seeded } from "../../src/simulation/seeded";
import { HISTORY_LEVEL } from "../../src/store/kv/kv-state";
import type { Run } from "./run";
import { textOf } from "./txn-model";
import { type Client, Continuations, VirtualHandle } from "./virtual-handle";

/** What a cluster breaks that gives a lock to two, or to one that came later. */
export const LOCKS = "I23 locks";

export interface LockWish {
  readonly name: string;
  readonly ttlMs: number;
  readonly waitMs: number;
  /** How long its holder works before it gives the lock back, or dies with it. */
  readonly holdMs: number;
  readonly isGivenBack: boolean;
  /** The value that the holder proclaims, like an elected leader. Only scripts set it. */
  readonly proclaims?: string;
}

interface Competitor extends Client {
  readonly wish: LockWish;
  readonly random: Seeded;
  readonly triesLeft: number;
}

/** How long each step may take. Units: ms. */
const TIMEOUT_MS = 500;
/** Until a client whose request has failed sends it again. Units: ms. */
const PAUSE_MS = 300;
/** How much longer than it is to wait a client leaves a request unanswered. Units: ms. */
const PATIENCE_MS = 2000;
const TRIES_MAX = 5;
/** With these a request is over. */
const FINAL_CODES = ["lock_held", "lease_not_found", "invalid_request"];

export class LockClients {
  readonly #run: Run;
  readonly #continuations: Continuations;
  /** Aborted when progress is demanded: all clients go. */
  readonly #end = new AbortController();
  #count = 0;

  constructor(run: Run) {
    this.#run = run;
    this.#continuations = new Continuations(run.cluster.clock);
  }

  add(node: SimulatedNode, wish: LockWish): void {
    const id = `lock-${this.#count++}`;
    const { clock, random } = this.#run.cluster;
    const client = { id, sinceMs: clock.nowMs, random: random.fork(id) };
    this.#compete(node, { ...client, wish, triesLeft: TRIES_MAX });
  }

  stop(): void {
    this.#end.abort();
  }

  /** Sends the same request to one node after the other until one decides it. */
  #compete(node: SimulatedNode, competitor: Competitor): void {
    const { id, wish } = competitor;
    const { clock } = this.#run.cluster;
    if ((node.running?.projection.level ?? 0) < HISTORY_LEVEL) {
      this.#competeAgain(competitor);
      return;
    }
    let isOver = false;
    const onEnd = (isDecided: boolean) => {
      if (!isOver && !isDecided) this.#competeAgain(competitor);
      isOver = true;
    };
    const { ttlMs, waitMs } = wish;
    const value = { kind: "text", text: id } as const;
    const { signal } = this.#end;
    const locks = this.#serviceOn(node, competitor);
    locks
      .acquire(
        { name: keyOfText(wish.name), lease: { ttlMs }, value, waitMs },
        { idempotencyKey: id, timeoutMs: TIMEOUT_MS, signal },
      )
      .then((held) => {
        onEnd(true);
        this.#onHeld(node, held, competitor);
      })
      .catch((error) => {
        onEnd(error instanceof RequestError && FINAL_CODES.includes(error.code));
      });
    // The connection breaks with the process.
    node.ask(
      () => onEnd(false),
      () => {},
    );
    clock.schedule(waitMs + PATIENCE_MS, () => onEnd(false));
  }

  #competeAgain({ triesLeft, ...competitor }: Competitor): void {
    const { clock, nodes } = this.#run.cluster;
    if (triesLeft === 0 || this.#end.signal.aborted) return;
    const node = competitor.random.pick(nodes);
    clock.schedule(PAUSE_MS, () =>
      this.#compete(node, { ...competitor, triesLeft: triesLeft - 1 }),
    );
  }

  /** Whoever is told that it holds a lock was the first to come of all that are there. */
  #onHeld(node: SimulatedNode, { key, token }: HeldLock, competitor: Competitor): void {
    const { random, wish } = competitor;
    const { cluster, order, wrongCopies } = this.#run;
    if (wrongCopies.has(node)) return;
    const { model } = order;
    const prefix = keyOfText(`${wish.name}/`);
    const range = { prefix, after: null, limit: 1000, bytesMax: 1e9 };
    const places = model.list(range, logIndex(model.lastIndex)).items;
    const earlier = places.filter((item) => JSON.parse(item)[2] < token);
    const { createRevision } = model.versionAt(key, model.indexOf(token));
    if (earlier.length > 0 || createRevision !== token) {
      cluster.violate(LOCKS, `${key} has the lock by token ${token}, and ${earlier} came earlier`);
    }
    if (wish.proclaims !== undefined) this.#proclaim(node, { key, token }, competitor);
    cluster.clock.schedule(wish.holdMs, () => {
      const locks = this.#serviceOn(random.pick(cluster.nodes), competitor);
      const release = () => locks.release(keyOfText(wish.name), token, TIMEOUT_MS);
      // It may have ended by itself.
      if (wish.isGivenBack) release().catch(() => {});
    });
  }

  /** A proclamation changes the value of the holder's key, and keeps its token and its lease. */
  #proclaim(node: SimulatedNode, held: Pick<HeldLock, "key" | "token">, holder: Competitor): void {
    const { key, token } = held;
    const { cluster, order } = this.#run;
    const { name, proclaims = "" } = holder.wish;
    const value = { kind: "text", text: proclaims } as const;
    const versionAt = (at: Revision) => order.model.versionAt(key, order.model.indexOf(at));
    const check = (at: Revision) => {
      const after = versionAt(at);
      const isInPlace = after.createRevision === token && after.lease === versionAt(token).lease;
      if (isInPlace && after.value === textOf(value)) return;
      cluster.violate(LOCKS, `${key} lost its token, its lease or the value that it proclaimed`);
    };
    this.#serviceOn(node, holder)
      .proclaim(keyOfText(name), { token, value }, TIMEOUT_MS)
      // The check runs as an event of its own, so that the promise cannot swallow a violation.
      .then((at) => cluster.clock.schedule(0, () => check(at)))
      // The lease may have expired, or the node may have failed.
      .catch(() => {});
  }

  #serviceOn(node: SimulatedNode, client: Client): LockService {
    const handle = new VirtualHandle(this.#run, node, client, this.#continuations);
    return new LockService(handle.asNode, handle.clock);
  }
}
