/** Who may do what, from the words of `docs/security.md`: it shares no rule with the product. */
import type { AccessCommand, Command } from "../../src/model/command";
import type { KeySpan, Operation, Txn } from "../../src/model/txn";
import type { LeaseId } from "../../src/model/types";

interface Rights {
  readonly read: readonly string[];
  readonly write: readonly string[];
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

/** The keys that end with a lease. */
type KeysOf = (lease: LeaseId) => readonly string[];

export class RightsModel {
  /** Oldest first. */
  readonly #tables: Table[] = [{ from: 0, isEnabled: false, accounts: new Map() }];

  /** The entry of the last change; 0 before the first. */
  get lastChange(): number {
    return this.#tables.at(-1)?.from ?? 0;
  }

  /** False where another change came between. */
  change({ access, basis }: AccessCommand, index: number): boolean {
    if (basis !== this.lastChange) return false;
    const accounts = new Map(access.accounts.map((account) => [account.id as number, account]));
    this.#tables.push({ from: index, isEnabled: access.isEnabled, accounts });
    return true;
  }

  /** Whether an account may, after the entry at `first` or any later one up to `last`. */
  allows(account: number, demand: Demand, first: number, last = first): boolean {
    return this.#tables.some(({ accounts, from, isEnabled }, place) => {
      const until = this.#tables[place + 1]?.from ?? Number.POSITIVE_INFINITY;
      if (from > last || until <= first) return false;
      const rights = accounts.get(account);
      return !isEnabled || (rights !== undefined && demand(rights));
    });
  }

  /** Whether the entry at `index` may hold a command of an account; 0 stands for none. */
  admits(account: number, command: Command, index: number, keysOf: KeysOf): boolean {
    const isUpkeep =
      ["compact", "raiseLevel", "renew"].includes(command.op) ||
      (command.op === "revoke" && command.isExpiry);
    if (account === 0 && isUpkeep) return true;
    return this.allows(account, (rights) => demandOf(command, keysOf)(rights), index - 1);
  }
}

/** "Keys that begin so." */
const begin = (prefixes: readonly string[], { end, key }: KeySpan): boolean =>
  prefixes.some((prefix) => {
    if (end === null || prefix === "") return key.startsWith(prefix);
    // All keys from the first to the last that there may be.
    return key.startsWith(prefix) && end !== "" && lastBefore(end).startsWith(prefix);
  });

const lastBefore = (end: string): string =>
  `${end.slice(0, -1)}${String.fromCharCode(end.charCodeAt(end.length - 1) - 1)}`;

export const reading =
  (span: KeySpan): Demand =>
  ({ read }) =>
    begin(read, span);
/** "Both: also deletes, conditions, transactions, because they tell what was there before." */
const changing =
  (span: KeySpan): Demand =>
  ({ read, write }) =>
    begin(read, span) && begin(write, span);

const one = (key: string) => ({ key, end: null }) as KeySpan;

/** What the log's own judgement demands; who may use a lease depends on its keys. */
export function demandOf(command: Command, keysOf: KeysOf = () => []): Demand {
  switch (command.op) {
    case "set": {
      const { condition, key } = command;
      return condition === null ? ({ write }) => begin(write, one(key)) : changing(one(key));
    }
    case "delete":
      return changing(one(command.key));
    case "txn":
      return (rights) => transacting(command, keysOf).every((demand) => demand(rights));
    case "revoke": {
      const keys = command.leases.flatMap((lease) => keysOf(lease));
      return (rights) => keys.every((key) => changing(one(key))(rights));
    }
    case "grant":
    case "renew":
      return () => true;
    case "compact":
    case "raiseLevel":
      return ({ cluster }) => cluster !== "none";
    case "access":
      return ({ cluster }) => cluster === "administer";
    case "finishRestore":
      return () => false;
  }
}

/** "A transaction needs the rights for all its keys, those of the branch that is not taken too." */
const transacting = ({ compares, failure, success }: Txn, keysOf: KeysOf): readonly Demand[] => [
  ...compares.map(reading),
  ...[...success, ...failure].flatMap((operation) => operating(operation, keysOf)),
];

function operating(operation: Operation, keysOf: KeysOf): readonly Demand[] {
  if (operation.op === "txn") return transacting(operation, keysOf);
  if (operation.op === "range") return [reading(operation)];
  if (operation.op === "delete") return [changing(operation)];
  const put = changing(one(operation.key));
  return operation.lease ? [put, using(keysOf(operation.lease))] : [put];
}

/** "A lease can be renewed and used by those who may change one of its keys." */
const using =
  (keys: readonly string[]): Demand =>
  (rights) =>
    keys.length === 0 || keys.some((key) => changing(one(key))(rights));
