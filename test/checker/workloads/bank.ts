/**
 * A bank workload. Clients transfer money in transactions, and auditors check that the total at one
 * revision never changes.
 */

import type { Command, CommandResult, TxnCommand, TxnResult } from "../../../src/model/command";
import { RequestError } from "../../../src/model/errors";
import { textToKey } from "../../../src/model/key";
import type { Operation } from "../../../src/model/txn";
import type { Key, KeyValue, Revision } from "../../../src/model/types";
import { trusted } from "../../../src/simulation/cluster/pending-request";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import type { Seeded } from "../../../src/simulation/runtime/seeded";
import type { KvProjection } from "../../../src/store/kv/kv-projection";
import { pageOf } from "../../store/kv/pages";
import { inspect } from "../../support/inspect";
import { buildTxnResult, readTxn } from "../../support/projection-reads";
import { CONSTANT_BALANCE } from "../check-names";
import type { Run } from "../run";

const ACCOUNTS = 100;
const CLIENTS = 32;
const AUDITORS = 4;
/** Initial balance of each account. */
const BALANCE = 1000;
const TIMEOUT_MS = 300;
/** Mean time between two transfers of a client. */
const PAUSE_MS = 250;
/** Number of accounts that an auditor reads per request. */
const PAGE = 30;
const PREFIX = "account-";

export class Bank {
  transfers = 0;
  audits = 0;
  readonly #run: Run;
  readonly #random: Seeded;
  #requestCount = 0;
  #isClosed = false;

  constructor(run: Run) {
    this.#run = run;
    this.#random = run.cluster.random.fork("bank");
  }

  /** Creates all accounts atomically, then starts the clients and auditors. */
  open(): void {
    const keys = Array.from({ length: ACCOUNTS }, (_, position) =>
      textToKey(`${PREFIX}${position}`),
    );
    const put = (key: Key) => putOf(key, BALANCE);
    this.#retryUntilOk(this.#txn({ compares: [], success: keys.map(put), failure: [] }), () => {
      for (let client = 0; client < CLIENTS; client++) this.#later(() => this.#transfer(keys));
      for (let auditor = 0; auditor < AUDITORS; auditor++) this.#later(() => this.#audit());
    });
  }

  /** Stops new transfers and audits. */
  close(): void {
    this.#isClosed = true;
  }

  /** Reads two accounts at one revision, and moves money if they have not changed meanwhile. */
  #transfer(keys: readonly Key[]): void {
    const again = () => this.#later(() => this.#transfer(keys));
    const [from, to] = this.#random.shuffled([...keys]);
    if (from === undefined || to === undefined) return;
    const read = { compares: [], success: [getOf(from), getOf(to)], failure: [] };
    this.#whenReadable((projection) => {
      const result = readTxn(projection, read);
      const results =
        result.kind === "txn"
          ? (buildTxnResult(projection, read, result) as TxnResult).results
          : null;
      const [source, destination] = (results ?? []).flatMap((one) =>
        one.op === "range" ? one.items : [],
      );
      if (!source || !destination) throw new Error("the read must return both accounts");
      const amount = this.#random.whole(0, balanceOf(source));
      const isUnchanged = ({ key, modRevision }: KeyValue) =>
        ({ key, end: null, target: "mod", relation: "equal", operand: modRevision }) as const;
      const puts = [
        putOf(from, balanceOf(source) - amount),
        putOf(to, balanceOf(destination) + amount),
      ];
      const compares = [isUnchanged(source), isUnchanged(destination)];
      this.#retryUntilOk(this.#txn({ compares, success: puts, failure: [] }), ({ changes }) => {
        if (changes > 0) this.transfers++;
        again();
      });
    }, again);
  }

  /** Adds up all accounts at one revision, page by page, each on another node. */
  #audit(): void {
    const again = () => this.#later(() => this.#audit());
    this.#whenReadable(
      ({ revision }) => this.#addUp({ revision, after: null, sum: 0 }, again),
      again,
    );
  }

  #addUp(
    { after, revision, sum }: { revision: Revision; after: Key | null; sum: number },
    again: () => void,
  ): void {
    const range = { prefix: textToKey(PREFIX), after, limit: PAGE, bytesMax: 1e6, revision };
    this.#whenReadable((projection) => {
      if (revision < projection.compactedRevision) return again();
      const { items, more } = pageOf(projection, range);
      const last = items.at(-1)?.key ?? null;
      const total = items.reduce((all, item) => all + balanceOf(item), sum);
      if (more) return this.#addUp({ revision, after: last, sum: total }, again);
      if (total !== ACCOUNTS * BALANCE) {
        this.#run.cluster.violate(
          CONSTANT_BALANCE,
          `the accounts hold ${total} at revision ${revision}`,
        );
      }
      this.audits++;
      again();
    }, again);
  }

  #txn(txn: Omit<TxnCommand, "op" | "idempotencyKey">): TxnCommand {
    return { op: "txn", idempotencyKey: `wish-${++this.#requestCount}`, ...txn };
  }

  /** Retries on successive nodes until the command has a result. It is applied only once. */
  #retryUntilOk(
    command: Command,
    onDecided: (result: Extract<CommandResult, { kind: "txn" }>) => void,
  ): void {
    const again = () => this.#later(() => this.#retryUntilOk(command, onDecided));
    const node = this.#anyNode();
    if (!this.#run.past.isKeptOn(node)) {
      again();
      return;
    }
    node.ask<CommandResult | RequestError>(
      (end) => {
        if (typeof end === "string" || end instanceof RequestError) again();
        else if (end.kind === "txn") onDecided(end);
        else throw new Error(`a transfer has the unexpected result ${end.kind}`);
      },
      (actor, answer) => inspect(actor).proposals.propose(command, trusted(TIMEOUT_MS), answer),
    );
  }

  #whenReadable(read: (projection: KvProjection) => void, onFailed: () => void): void {
    const node = this.#anyNode();
    node.ask<RequestError | null>(
      (end) => {
        const { projection } = node.running ?? {};
        if (end === null && projection) read(projection);
        else onFailed();
      },
      (actor, answer) => actor.handle.execute({ kind: "catchUp" }, trusted(TIMEOUT_MS), answer),
    );
  }

  #anyNode(): SimulatedNode {
    return this.#random.pick(this.#run.cluster.nodes);
  }

  #later(act: () => void): void {
    const actWhileOpen = () => {
      if (!this.#isClosed) act();
    };
    this.#run.cluster.clock.schedule(this.#random.exponential(PAUSE_MS), actWhileOpen);
  }
}

const getOf = (key: Key): Operation => ({
  op: "range",
  key,
  end: null,
  options: { limit: 0, revision: 0, keysOnly: false, countOnly: false },
});

const putOf = (key: Key, balance: number): Operation => ({
  op: "put",
  key,
  value: { kind: "json", json: `${balance}` },
  lease: 0,
  wantsPrevious: false,
});

function balanceOf({ value }: KeyValue): number {
  if (value.kind !== "json") throw new Error("an account balance must be a number");
  return Number(value.json);
}
