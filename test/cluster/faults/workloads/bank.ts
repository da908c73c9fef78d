/**
 * Transactions transfer money between accounts on all nodes (guarantee 6). The total must be the
 * same at every revision, and the history must be linearizable.
 */
import { expect } from "bun:test";
import type { Client } from "../../../../src/client";
import { revision } from "../../../../src/model/types";
import {
  type Call,
  HistoryRecorder,
  type PendingOperation,
} from "../../../checker/linearizability/history";
import { checkLinearizability } from "../../../checker/linearizability/linearizability";
import { type SeededRandom, seededRandom } from "../../../support/seeded-random";
import { EVENT_MS_MAX } from "../../../support/timeouts";
import type { Cluster } from "../../harness/cluster";
import { eventually } from "../../harness/deadline";
import { clientOf, repeated, type Workload } from "./workload";

const ACCOUNTS = Array.from({ length: 100 }, (_, place) => `account/${place}`);
const BALANCE = 1000;
const CLIENTS = 32;
const AUDITORS = 3;
/** Number of accounts that an auditor reads from one node before it switches to another. */
const PAGE = 30;

interface Account {
  readonly key: string;
  readonly balance: number;
  readonly modRevision: number;
}

class Bank {
  readonly history = new HistoryRecorder();
  transfers = 0;
  audits = 0;
  #writes = 0;

  constructor(
    private readonly clients: readonly Client[],
    private readonly random: SeededRandom,
  ) {}

  open(): Promise<boolean> {
    return this.#write(ACCOUNTS.map((key) => ({ key, balance: BALANCE, modRevision: 0 })));
  }

  async move(): Promise<void> {
    const from = this.random.pick(ACCOUNTS);
    const to = this.random.pick(ACCOUNTS.filter((key) => key !== from));
    const [giver, taker] = await this.#read([from, to]);
    if (giver === undefined || taker === undefined) throw new Error("both accounts are there");
    const amount = this.random.below(giver.balance + 1);
    const isMoved = await this.#write([
      { ...giver, balance: giver.balance - amount },
      { ...taker, balance: taker.balance + amount },
    ]);
    if (isMoved) this.transfers++;
  }

  async audit(): Promise<void> {
    const first = await this.#page({});
    let sum = first.sum;
    for (let { cursor } = first; cursor !== null;) {
      const next = await this.#page({ cursor });
      expect(next.revision).toBe(first.revision);
      sum += next.sum;
      cursor = next.cursor;
    }
    expect(sum).toBe(ACCOUNTS.length * BALANCE);
    this.audits++;
  }

  async #page(from: { readonly cursor?: string }) {
    const options = { prefix: "account/", limit: PAGE, ...from };
    const page = await this.random.pick(this.clients).page(options);
    const sum = page.items.reduce((all, { value }) => all + balanceOf(value), 0);
    return { sum, revision: page.revision, cursor: page.next_cursor };
  }

  async #read(keys: readonly string[]): Promise<readonly Account[]> {
    const parts = this.#begin(keys.map((key) => [key, { kind: "get" }]));
    const then = keys.map((get) => ({ get }));
    const response = await this.random.pick(this.clients).txn({ then });
    return (response.results ?? []).flatMap(({ item }, place) => {
      if (!item) return [];
      const { key, mod_revision: modRevision, value } = item;
      const seen = { kind: "value", value: `${value}`, modRevision } as const;
      parts[place]?.succeed({ ...seen, revision: response.revision }, performance.now());
      return [{ key, modRevision, balance: balanceOf(value) }];
    });
  }

  /** Writes all accounts if none has changed since it was read. Returns false otherwise. */
  async #write(accounts: readonly Account[]): Promise<boolean> {
    // Values are unique, so each read identifies the write it saw.
    const word = ++this.#writes;
    const then = accounts.map(({ balance, key }) => ({ set: key, value: `${balance} ${word}` }));
    const parts = this.#begin(
      accounts.map(({ key, modRevision }, place) => {
        const condition =
          modRevision === 0
            ? ({ kind: "keyIsAbsent" } as const)
            : ({ kind: "revisionIs", revision: revision(modRevision) } as const);
        return [key, { kind: "set", value: then[place]?.value ?? "", condition }];
      }),
    );
    const unchanged = accounts.map(({ key, modRevision }) => ({ key, mod_revision: modRevision }));
    const response = await this.random.pick(this.clients).txn({ if: unchanged, then });
    for (const part of parts) {
      if (response.succeeded)
        part.succeed({ kind: "set", revision: response.revision }, performance.now());
      else part.fail(performance.now());
    }
    return response.succeeded;
  }

  #begin(calls: readonly (readonly [key: string, call: Call])[]): readonly PendingOperation[] {
    const id = this.history.operations.length;
    const request = { client: `call ${id}`, invokedAt: performance.now(), txn: { id, branch: 0 } };
    return calls.map(([key, call]) => this.history.begin({ ...request, key, call }));
  }
}

const balanceOf = (value: unknown): number => Number(`${value}`.split(" ")[0]);

export async function bank(cluster: Cluster): Promise<Workload> {
  const clients = cluster.nodes.map((_, first) => clientOf(cluster, first));
  await eventually("transactions to be enabled", EVENT_MS_MAX, async () =>
    (await clients[0]?.status())?.level ? true : null,
  );
  const bank = new Bank(clients, seededRandom("bank"));
  expect(await bank.open()).toBe(true);
  return {
    steps: [...repeated(CLIENTS, () => bank.move()), ...repeated(AUDITORS, () => bank.audit())],
    progress: () => Math.min(bank.transfers / CLIENTS, bank.audits),
    verify(kills) {
      const { audits, history, transfers } = bank;
      const result = checkLinearizability(history.operations);
      console.log(`${transfers} transfers, ${audits} audits; ${result.kind}`);
      if (result.kind === "violation") throw new Error(result.explanation);
      expect(result.kind).toBe("linearizable");
      expect(transfers).toBeGreaterThan(kills * CLIENTS);
      expect(audits).toBeGreaterThan(kills);
    },
  };
}
