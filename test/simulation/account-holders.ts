/**
 * Clients with accounts, whose rights an administrator changes meanwhile. They use a node as the
 * services of the product do, for which time is virtual: see `VirtualHandle`. What they are told is
 * held against the rights that they had, by who they are and not by what a node takes them for.
 */
import type { Account, Rights } from "../../src/model/account";
import type { Command } from "../../src/model/command";
import { RequestError } from "../../src/model/errors";
import { keyOfText } from "../../src/model/key";
import { spanOfPrefix } from "../../src/model/txn";
import {
  type AccountId,
  accountId,
  type Key,
  type LeaseId,
  NO_LEASE,
  NOBODY,
} from "../../src/model/types";
import type { WatchMessage } from "../../src/model/watch";
import { GuardedNode } from "../../src/service/guarded-node";
import type { Life } from "../../src/simulation/life";
import type { ClusterObserver, NodeRecipe, SimulatedNode } from "../../src/simulation/node";
import { InvariantViolation } from "../../src/simulation/violation";
import { HISTORY_LEVEL } from "../../src/store/kv/kv-state";
import {
  commandOf,
  type DeedKind,
  type KeyPair,
  lookingAt,
  readingRange,
  submitTo,
  TIMEOUT_MS,
} from "./account-deeds";
import { type Demand, demandOf, reading } from "./rights-model";
import type { Run } from "./run";
import { Continuations, VirtualHandle } from "./virtual-handle";

/** What a cluster breaks in which a right outlives its end, or never begins. */
export const RIGHTS = "I24 rights";

export interface RightsWish {
  readonly holder: number;
  /** Prefixes of keys; null ends the account. */
  readonly rights: { readonly read: readonly string[]; readonly write: readonly string[] } | null;
}
export interface Deed {
  readonly holder: number;
  readonly kind: DeedKind;
  readonly key: string;
  /** The key of a condition, or the end of a range, where "" means no end. */
  readonly other: string;
}

export const HOLDERS = 3;
/** Within which a stream ends whose right has ended. Units: ms. */
const STREAM_MS_MAX = 1000;
/** Until a client that nobody serves yet asks again, and until all are served. Units: ms. */
const PAUSE_MS = 300;
const SERVED_MS_MAX = 10_000;
/** Keys that are asked for whenever the rights to them have changed. */
const KEYS: KeyPair = [keyOfText("acl/a1"), keyOfText("acl/b1")];

const account = (id: AccountId, rights: Rights): Account => ({
  ...rights,
  id,
  name: `account-${id}`,
  proof: { kind: "certificate" },
});
const ALL = [keyOfText("")];
/** Who changes accounts; clients without an account of their own ask as this one, too. */
const ADMINISTRATOR = accountId(1);
const administrator = account(ADMINISTRATOR, { read: ALL, write: ALL, cluster: "administer" });

/** The recipe of a cluster whose other clients have all rights, once a node knows of accounts. */
export const withAccounts = (recipe: Partial<NodeRecipe>): Partial<NodeRecipe> => ({
  ...recipe,
  changeActor(actor, projection) {
    const { handle } = actor;
    const submit = handle.submit.bind(handle);
    // Nodes gather renewals, and ask for them themselves.
    const isSigned = ({ op }: Command) => op !== "renew" && projection.access.index > 0;
    handle.submit = (command, timeoutMs, settle, id) =>
      submit(command, timeoutMs, settle, id ?? (isSigned(command) ? ADMINISTRATOR : NOBODY));
    recipe.changeActor?.(actor, projection);
  },
});

interface Stream {
  readonly holder: AccountId;
  readonly demand: Demand;
  readonly node: SimulatedNode;
  readonly life: Life;
  isOver: boolean;
}

export class AccountHolders {
  readonly #run: Run;
  readonly #continuations: Continuations;
  /** The account of each as it was told last; it may have ended since. */
  readonly #accounts: AccountId[] = Array.from({ length: HOLDERS }, () => NOBODY);
  readonly #streams: Stream[] = [];
  #lease: LeaseId = NO_LEASE;

  constructor(run: Run) {
    this.#run = run;
    this.#continuations = new Continuations(run.cluster.clock);
  }

  readonly observer: ClusterObserver = {
    onApplied: (node, _, result) => {
      if (result?.kind !== "accessChanged" || this.#streams.length === 0) return;
      this.#run.cluster.clock.schedule(STREAM_MS_MAX, () => this.#demandEnds(node), node.life);
    },
  };

  /** The administrator gives a client other rights. */
  change(node: SimulatedNode, { holder, rights }: RightsWish): void {
    if ((node.running?.projection.level ?? 0) < HISTORY_LEVEL) return;
    const before = this.#accounts[holder] ?? NOBODY;
    const ask = async (guarded: GuardedNode) => {
      const { accounts, basis, lastId } = await guarded.readAccess(TIMEOUT_MS);
      const newest = Math.max(lastId, ADMINISTRATOR);
      const isThere = rights === null || accounts.some(({ id }) => id === before);
      const id = isThere ? before : accountId(newest + 1);
      const others = accounts.filter((other) => other.id !== ADMINISTRATOR && other.id !== id);
      const own = rights === null ? [] : [account(id, keyRights(rights))];
      const access = {
        isEnabled: true,
        lastId: accountId(Math.max(newest, id)),
        accounts: [administrator, ...others, ...own],
      };
      const command = { op: "access", idempotencyKey: "change", basis, access } as const;
      return { id, result: await guarded.changeAccess(command, TIMEOUT_MS) };
    };
    this.#ask(node, ADMINISTRATOR, ask, ({ id, result }) => {
      if (result.kind !== "accessChanged") return;
      this.#accounts[holder] = id;
      for (const other of this.#run.cluster.nodes) {
        // Whoever has not heard of it yet must not go by what was.
        if (other.running && other.running.projection.access.index < result.index) {
          this.#read(other, id, KEYS);
          this.act(other, { holder, kind: "set", key: KEYS[0], other: KEYS[1] });
        }
      }
    });
  }

  /** A client with an account does something. */
  act(node: SimulatedNode, { holder, key, kind, other }: Deed): void {
    const id = this.#accounts[holder] ?? NOBODY;
    if (id === NOBODY) return;
    const keys: KeyPair = [keyOfText(key), keyOfText(other)];
    if (kind === "read") this.#read(node, id, keys);
    else if (kind === "readRange") this.#readRange(node, id, keys);
    else if (kind === "watch") this.#watch(node, id, keys[0]);
    else if (kind === "renew") this.#renew(node, id);
    else {
      const text = `of account ${id}, ${this.#continuations.nextStep()}`;
      this.#write(node, id, commandOf(kind, keys, { lease: this.#lease, text }));
    }
  }

  /** Each account may do what the administrator has said last, whichever node is asked. */
  demandRights(core: readonly SimulatedNode[]): void {
    const { cluster, order } = this.#run;
    const { rights } = order.model;
    if (rights.lastChange === 0) return;
    const waiting = new Set<string>();
    const insist = (node: SimulatedNode, id: AccountId, key: Key) => {
      const name = `account ${id} reads ${key} on node ${node.id}`;
      waiting.add(name);
      const judge = (isServed: boolean) => {
        waiting.delete(name);
        const isAllowed = rights.allows(id, reading({ key, end: null }), rights.lastChange);
        if (isServed !== isAllowed) this.#violate(`${name}: ${isServed ? "served" : "refused"}`);
      };
      const onFailure = (end: RequestError | string) => {
        if (isRefusal(end)) judge(false);
        else cluster.clock.schedule(PAUSE_MS, () => insist(node, id, key));
      };
      this.#ask(node, id, lookingAs([key, key]), () => judge(true), onFailure);
    };
    cluster.act(() => {
      for (const node of core) {
        this.#demandEnds(node);
        for (const id of this.#accounts) for (const key of KEYS) insist(node, id, key);
      }
    });
    if (cluster.runUntil(() => waiting.size === 0, SERVED_MS_MAX)) return;
    this.#violate(`not answered: ${[...waiting].join(", ")}`);
  }

  #read(node: SimulatedNode, id: AccountId, keys: KeyPair): void {
    this.#ask(node, id, lookingAs(keys), (_, floor) => {
      for (const key of keys) this.#demand(id, reading({ key, end: null }), floor, LATEST);
    });
  }

  #readRange(node: SimulatedNode, id: AccountId, [key, end]: KeyPair): void {
    const ask = (guarded: GuardedNode) =>
      guarded.transact(readingRange([key, end]), { idempotencyKey: null, timeoutMs: TIMEOUT_MS });
    this.#ask(node, id, ask, (_, floor) => this.#demand(id, reading({ key, end }), floor, LATEST));
  }

  #write(node: SimulatedNode, id: AccountId, command: Command): void {
    const ask = (guarded: GuardedNode) => submitTo(guarded, command);
    this.#ask(node, id, ask, (result) => {
      if (result.kind === "granted") this.#lease = result.lease;
      if (result.kind !== "refused") this.#demand(id, demandOf(command), result.index - 1);
    });
  }

  #renew(node: SimulatedNode, id: AccountId): void {
    const ask = (guarded: GuardedNode) =>
      guarded.renewLeases([this.#lease], { timeoutMs: TIMEOUT_MS });
    this.#ask(node, id, ask, ([ttlMs = 0], floor) => {
      if (ttlMs > 0) this.#demand(id, () => true, floor, LATEST);
    });
  }

  #watch(node: SimulatedNode, holder: AccountId, prefix: Key): void {
    const span = spanOfPrefix(prefix);
    const stream = { holder, demand: reading(span), node, life: node.life, isOver: false };
    const request = { spans: [span], wantsPrevious: false, from: null };
    const hear = (message: WatchMessage): boolean => {
      stream.isOver = message.kind === "end";
      const isEnded = message.kind === "end" && message.reason === "forbidden";
      const isWrong = this.#mayGoOn(stream) ? isEnded : !stream.isOver;
      if (isWrong) this.#violate(`a watch of account ${holder} is told of ${message.kind}`);
      return true;
    };
    const ask = (guarded: GuardedNode) => guarded.watch(request, TIMEOUT_MS, hear);
    this.#ask(node, holder, ask, () => this.#streams.push(stream));
  }

  /** Whether the rights that its node knows of are enough. */
  #mayGoOn({ demand, holder, node }: Stream): boolean {
    const { appliedIndex = 0 } = node.running?.projection ?? {};
    return this.#run.order.model.rights.allows(holder, demand, appliedIndex);
  }

  #demandEnds(node: SimulatedNode): void {
    const open = this.#streams.filter(({ isOver, life }) => !isOver && life === node.life);
    const late = open.find((stream) => !this.#mayGoOn(stream));
    if (late) this.#violate(`account ${late.holder} still watches on node ${node.id}`);
  }

  /** `floor`: what was committed when the client asked. */
  #ask<Answer>(
    node: SimulatedNode,
    id: AccountId,
    ask: (guarded: GuardedNode) => Promise<Answer>,
    onAnswer: (answer: Answer, floor: number) => void,
    onFailure: (end: RequestError | string) => void = () => {},
  ): void {
    const { cluster, ghost, wrongCopies } = this.#run;
    const floor = ghost.committedIndex;
    const client = { id: `holder-${this.#continuations.nextStep()}`, sinceMs: cluster.clock.nowMs };
    node.ask<Answer | RequestError>(
      (end) => {
        if (typeof end === "string" || end instanceof RequestError) onFailure(end);
        else if (!wrongCopies.has(node)) onAnswer(end, floor);
      },
      (_, answer) => {
        const handle = new VirtualHandle(this.#run, node, client, this.#continuations);
        ask(new GuardedNode(handle.asNode, id, () => false))
          .catch(asAnswer)
          .then(answer)
          .catch(expectViolation);
        this.#continuations.goOnSoon();
      },
    );
  }

  #demand(id: AccountId, demand: Demand, first: number, last = first): void {
    if (this.#run.order.model.rights.allows(id, demand, first, last)) return;
    this.#violate(`account ${id} is served without the right that it needs from ${first} on`);
  }

  #violate(detail: string): never {
    return this.#run.cluster.violate(RIGHTS, detail);
  }
}

const LATEST = Number.POSITIVE_INFINITY;
const isRefusal = (end: RequestError | string): boolean =>
  end instanceof RequestError && ["forbidden", "unauthenticated"].includes(end.code);

const keyRights = ({ read, write }: NonNullable<RightsWish["rights"]>): Rights => ({
  read: read.map(keyOfText),
  write: write.map(keyOfText),
  cluster: "none",
});

const lookingAs = (keys: KeyPair) => (guarded: GuardedNode) =>
  guarded.transact(lookingAt(keys), { idempotencyKey: null, timeoutMs: TIMEOUT_MS });

function asAnswer(error: unknown): RequestError {
  if (error instanceof RequestError) return error;
  throw error;
}
/** The cluster remembers what was violated. */
function expectViolation(error: unknown): void {
  if (!(error instanceof InvariantViolation)) throw error;
}
