/**
 * A model of the permissions in `docs/operations/security.md`. It shares no code with the product.
 */

import { fromLongForm } from "../../../src/codec/single-key";
import type { Access, Account } from "../../../src/model/account";
import type { AccessCommand, Command } from "../../../src/model/command";
import { type KeySpan, type Operation, spanOfPrefix, type Txn } from "../../../src/model/txn";
import type { Key, LeaseId } from "../../../src/model/types";
import type { WriteCall } from "../../../src/simulation/cluster/write-call";
import { isOnJob } from "./job-model";

/** The keys that an account may read, or write. */
interface Keys {
  readonly prefixes: readonly string[];
  /** What its roles add; null if it has none. */
  readonly spans: readonly KeySpan[] | null;
}
interface Rights {
  readonly name: string;
  readonly roles: readonly string[];
  readonly read: Keys;
  readonly write: Keys;
  readonly cluster: string;
}
/** Whether some rights are enough. */
export type Demand = (rights: Rights) => boolean;

/** The accounts from one entry on. */
interface Table {
  readonly from: number;
  readonly isEnabled: boolean;
  readonly accounts: ReadonlyMap<number, Rights>;
}

/** What the rules need to know about leases. */
interface Leases {
  keysOf(lease: LeaseId): readonly string[];
  ownerOf(lease: LeaseId): string | null;
  /** Whether the cluster has level 5. */
  readonly hasOwners: boolean;
}
const NO_LEASES: Leases = { keysOf: () => [], ownerOf: () => null, hasOwners: true };

export class RightsModel {
  /** Oldest first. */
  readonly #tables: Table[] = [{ from: 0, isEnabled: false, accounts: new Map() }];

  /** The entry of the last change; 0 before the first. */
  get lastChange(): number {
    return this.#tables.at(-1)?.from ?? 0;
  }

  /** Returns false if another change intervened. */
  change({ access, expectedIndex }: AccessCommand, index: number): boolean {
    if (expectedIndex !== this.lastChange) return false;
    const accounts = new Map(
      access.accounts.map((account) => [account.id as number, rightsOf(account, access)]),
    );
    this.#tables.push({ from: index, isEnabled: access.isEnabled, accounts });
    return true;
  }

  /** Whether an account had the rights at any index from `first` to `last`. */
  allows(account: number, demand: Demand, first: number, last = first): boolean {
    return this.#tables.some(({ accounts, from, isEnabled }, position) => {
      const until = this.#tables[position + 1]?.from ?? Number.POSITIVE_INFINITY;
      if (from > last || until <= first) return false;
      const rights = accounts.get(account);
      return !isEnabled || (rights !== undefined && demand(rights));
    });
  }

  /** The current name of an account; null while authentication is off. */
  nameOf(account: number): string | null {
    const table = this.#tables.at(-1);
    return table?.isEnabled ? (table.accounts.get(account)?.name ?? null) : null;
  }
  /** The current accounts, and whether each may write any key. */
  get accounts(): readonly { readonly name: string; readonly couldWrite: boolean }[] {
    const all = [...(this.#tables.at(-1)?.accounts.values() ?? [])];
    return all.map(({ name }) => ({ name, couldWrite: this.sharePrefix(name, name) }));
  }
  has(name: string | null): boolean {
    return this.#named(name) !== undefined;
  }
  rolesOf(name: string): readonly string[] {
    return this.#named(name)?.roles ?? [];
  }
  administers(name: string | null): boolean {
    return this.#named(name)?.cluster === "administer";
  }
  /** Whether some key is writable by both accounts. The start of some grant is such a key. */
  sharePrefix(first: string | null, second: string | null): boolean {
    const [a, b] = [first, second].map((name) => this.#named(name)?.write);
    if (a === undefined || b === undefined) return false;
    return [a, b]
      .flatMap(({ prefixes, spans }) => [...prefixes, ...(spans ?? []).map(({ key }) => key)])
      .some((key) => allowsKey(a, key) && allowsKey(b, key));
  }

  #named(name: string | null): Rights | undefined {
    return [...(this.#tables.at(-1)?.accounts.values() ?? [])].find((one) => one.name === name);
  }

  /** Whether the current owner of a lease lets the named account use it. */
  sharesLease(name: string | null, owner: string | null): boolean {
    if (name === null || name === owner || !this.has(owner)) return true;
    return this.administers(name) || this.sharePrefix(name, owner);
  }

  /** Whether the entry at `index` may hold a command of an account; 0 stands for none. */
  admits(account: number, command: Command | WriteCall, index: number, leases: Leases): boolean {
    const isMaintenance =
      ["compact", "evictResults", "expireKeys", "raiseLevel", "renew"].includes(command.op) ||
      (command.op === "revoke" && command.isExpiry);
    if (account === 0 && isMaintenance) return true;
    const name = this.nameOf(account);
    if (!leasesIn(command).every((id) => this.sharesLease(name, leases.ownerOf(id)))) return false;
    return this.allows(account, (rights) => demandOf(command, leases)(rights), index - 1);
  }
}

function rightsOf(account: Account, access: Access): Rights {
  const { name, roles: held = [] } = account;
  if (held.includes("root")) {
    const all = { prefixes: [""], spans: null };
    return { name, roles: held, read: all, write: all, cluster: "administer" };
  }
  const roles = (access.roles ?? []).filter((role) => held.includes(role.name));
  const keys = (verb: "read" | "write"): Keys => ({
    prefixes: account[verb],
    spans:
      held.length === 0
        ? null
        : roles.flatMap((role) => role.permissions).filter((one) => one.access.includes(verb)),
  });
  const rights = [account, ...roles].map(({ cluster }) => cluster as string);
  const cluster = ["administer", "operate"].find((right) => rights.includes(right)) ?? "none";
  return { name, roles: held, read: keys("read"), write: keys("write"), cluster };
}

const contains = ({ end, key }: KeySpan, wanted: string): boolean =>
  end === null ? key === wanted : key <= wanted && (end === "" || wanted < end);

const allowsKey = ({ prefixes, spans }: Keys, key: string): boolean =>
  prefixes.some((prefix) => key.startsWith(prefix)) ||
  (spans ?? []).some((span) => contains(span, key));

/** With roles, a span may cross several grants. A gap can only start where a grant ends. */
function begin(keys: Keys, span: KeySpan): boolean {
  if (keys.spans === null) return isInOnePrefix(keys.prefixes, span);
  const ends = [
    ...keys.prefixes.map((prefix) => shiftLast(prefix, 1)),
    ...keys.spans.map(({ end, key }) => end ?? `${key}\0`),
  ];
  return [span.key, ...ends.filter((end) => contains(span, end))].every((key) =>
    allowsKey(keys, key),
  );
}

const isInOnePrefix = (prefixes: readonly string[], { end, key }: KeySpan): boolean =>
  prefixes.some((prefix) => {
    if (end === null || prefix === "") return key.startsWith(prefix);
    // The whole range must be inside the prefix.
    return key.startsWith(prefix) && end !== "" && shiftLast(end, -1).startsWith(prefix);
  });

const shiftLast = (end: string, by: number): string =>
  `${end.slice(0, -1)}${String.fromCharCode(end.charCodeAt(end.length - 1) + by)}`;

export const reading =
  (span: KeySpan): Demand =>
  ({ read }) =>
    begin(read, span);
/** Deletes, conditions and transactions need both rights, because they reveal the old state. */
const changing =
  (span: KeySpan): Demand =>
  ({ read, write }) =>
    begin(read, span) && begin(write, span);

const one = (key: string) => ({ key, end: null }) as KeySpan;

/** The rights checked when a command is applied. Access to a lease depends on its keys. */
export function demandOf(command: Command | WriteCall, leases = NO_LEASES): Demand {
  switch (command.op) {
    case "set": {
      const { condition, key } = command;
      return condition === null ? ({ write }) => begin(write, one(key)) : changing(one(key));
    }
    case "delete":
      return changing(one(command.key));
    case "txn": {
      const demands = blindSetting(command, leases) ?? transacting(command, leases);
      return (rights) => demands.every((demand) => demand(rights));
    }
    case "revoke": {
      const keys = command.leases.flatMap((lease) => leases.keysOf(lease));
      return (rights) => keys.every((key) => changing(one(key))(rights));
    }
    case "openSession":
    case "grant":
    case "renew":
      return () => true;
    case "alarm":
    case "compact":
    case "raiseLevel":
      return ({ cluster }) => cluster !== "none";
    case "access":
      return ({ cluster }) => cluster === "administer";
    case "finishRestore":
    case "evictResults":
    case "expireKeys":
      return () => false;
  }
}

/** A transaction needs rights to the keys of both branches. */
const transacting = ({ compares, failure, success }: Txn, leases: Leases): readonly Demand[] => [
  ...compares.map(reading),
  ...[...success, ...failure].flatMap((operation) => operating(operation, leases)),
];

function operating(operation: Operation, leases: Leases): readonly Demand[] {
  if (operation.op === "txn") return transacting(operation, leases);
  if (operation.op === "range") return [reading(operation)];
  if (operation.op === "delete") return [changing(operation)];
  if (operation.op === "move") {
    const { lookup, to } = operation;
    const found = lookup === null ? [] : [reading(spanOfPrefix(lookup))];
    return [changing(operation), changing(spanOfPrefix(to)), ...found];
  }
  if (isOnJob(operation)) {
    const queue = spanOfPrefix(`${operation.queue}/` as Key);
    // An add without an ID reveals nothing.
    const isBlind = operation.op === "addJob" && !operation.hasOwnId;
    return [isBlind ? ({ write }) => begin(write, queue) : changing(queue)];
  }
  const put = changing(one(operation.key));
  return operation.op === "put" && operation.lease ? [put, using(operation.lease, leases)] : [put];
}

/** A set without a condition needs only the right to write; with a lease, from level 5 on. */
function blindSetting(stored: Txn, leases: Leases): readonly Demand[] | null {
  const { compares, isSingleKey, success } = fromLongForm(stored);
  const [put] = success;
  if (!isSingleKey || compares.length > 0 || put?.op !== "put") return null;
  if (!put.lease) return [writing(put.key)];
  return leases.hasOwners ? [writing(put.key), using(put.lease, leases)] : null;
}

export const writing =
  (key: string): Demand =>
  ({ write }) =>
    begin(write, one(key));

/** Using a lease needs write access to one of its keys, and read access if it has no owner. */
const using =
  (lease: LeaseId, { keysOf, ownerOf }: Leases): Demand =>
  (rights) => {
    const keys = keysOf(lease);
    const demandOn = (key: string) => (ownerOf(lease) === null ? changing(one(key)) : writing(key));
    return keys.length === 0 || keys.some((key) => demandOn(key)(rights));
  };

/** The leases that a command revokes or attaches keys to. */
function leasesIn(part: Command | WriteCall | Operation): readonly LeaseId[] {
  if (part.op === "revoke") return part.leases;
  if (part.op === "txn") return [...part.success, ...part.failure].flatMap(leasesIn);
  return part.op === "put" && part.lease ? [part.lease] : [];
}
