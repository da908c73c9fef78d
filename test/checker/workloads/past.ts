/** Clients that read at past revisions. A retained revision must always read the same. */

import type { TxnResult } from "../../../src/model/command";
import { textToKey } from "../../../src/model/key";
import { HISTORY_LEVEL } from "../../../src/model/levels";
import type { OperationResult, Txn } from "../../../src/model/txn";
import {
  type Key,
  type KeyValue,
  type LogIndex,
  type Revision,
  revision,
} from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import type { KvProjection } from "../../../src/store/kv/kv-projection";
import { type KeyRange, pageOf } from "../../store/kv/pages";
import { buildTxnResult, readTxn } from "../../support/projection-reads";
import { HISTORICAL_READS } from "../check-names";
import { changeText, textOf } from "../models/txn-model";
import type { Run } from "../run";

interface PastQuestion {
  readonly key: Key;
  readonly range: KeyRange;
  readonly revision: Revision;
}

/** Number of revisions checked on each node at the end. */
const SAMPLES = 20;

export class Past {
  readonly #run: Run;

  constructor(run: Run) {
    this.#run = run;
  }

  /** Selects a revision: 0 is the oldest retained, 1 the current, and above 1 a future one. */
  revisionAt(part: number): Revision {
    const { compacted, revision: present } = this.#run.order.model.present;
    return revision(compacted + Math.round(part * (present - compacted)));
  }

  /** Whether a node accepts transactions and compactions, which all members must support. */
  isKeptOn({ running }: SimulatedNode): boolean {
    return (running?.projection.level ?? 0) >= HISTORY_LEVEL;
  }

  /** Reads at a revision, linearizably on this node and locally on all others that have it. */
  read(node: SimulatedNode, question: PastQuestion, timeoutMs: number): void {
    this.#run.clients.whenReadable(node, timeoutMs, ({ projection }) => {
      if (question.revision > projection.revision) {
        this.#violate(`node ${node.id} has no revision ${question.revision} yet`);
      }
      this.#checkSample(node, question);
    });
    for (const other of this.#run.cluster.nodes) {
      if (other !== node && !other.isPaused) this.#checkSample(other, question);
    }
  }

  /** Reads keys by a transaction without writes: all of them at one revision. */
  readTxn(id: number, node: SimulatedNode, txn: Txn, timeoutMs: number): void {
    const { clients, cluster, globalState, order } = this.#run;
    const floor = order.floor(globalState.committedIndex);
    const invokedAt = cluster.clock.nowMs;
    clients.whenReadable(node, timeoutMs, ({ appliedIndex, projection }) => {
      if (!this.isKeptOn(node)) return;
      const result = readTxn(projection, txn);
      const results =
        result.kind === "txn"
          ? (buildTxnResult(projection, txn, result) as TxnResult).results
          : null;
      order.onTxnRead(txn, { result, results }, appliedIndex, floor);
      if (result.kind !== "txn" || results === null) return;
      const steps = result.path.startsWith("1") ? txn.success : txn.failure;
      const isPresent = (position: number) => {
        const step = steps[position];
        return step?.op === "range" && step.options.revision === 0 && !step.options.keysOnly;
      };
      const seen = results.filter((_, position) => isPresent(position));
      this.#record(seen, { client: `client-${id}`, invokedAt, revision: result.revision });
    });
  }

  /** Checks every running node's history against the model. */
  checkHistory(): void {
    for (const node of this.#run.cluster.nodes) {
      for (let sample = 0; sample <= SAMPLES; sample++) {
        const range = { prefix: textToKey(""), after: null, limit: 1000, bytesMax: 1e9 };
        const key = textToKey(this.#run.scenario.setup.keys[0] ?? "");
        this.#checkSample(node, { key, range, revision: this.revisionAt(sample / SAMPLES) });
      }
      if (this.isKeptOn(node) && !this.#run.wrongCopies.has(node)) this.#checkEveryChange(node);
    }
  }

  #checkSample(node: SimulatedNode, { key, range, revision: at }: PastQuestion): void {
    const { id, running } = node;
    const { projection } = running ?? {};
    if (!projection || this.#run.wrongCopies.has(node)) return;
    if (at < projection.compactedRevision || at > projection.revision) return;
    const { order } = this.#run;
    const index = order.model.indexOf(at);
    order.onStaleRead(key, projection.get(key, at) ?? null, index, index);
    order.onPage(range, pageOf(projection, { ...range, revision: at }), index);
    this.#checkChanges(id, projection, key, index);
  }

  /** Checks that a watch from the oldest change gets every change with its previous value. */
  #checkEveryChange({ id, running }: SimulatedNode): void {
    const { changes, revision: last } = running?.projection ?? {};
    if (!changes || last === undefined) return;
    let position = changes.find(changes.oldestRevision);
    for (let at = changes.oldestRevision; at <= last; at = revision(at + 1)) {
      const actual: string[] = [];
      for (; position < changes.end && changes.revisionAt(position) === at; position++) {
        actual.push(changeText(changes.read(position, { wantsPrevious: true })));
      }
      const all = { key: textToKey(""), end: textToKey("") };
      const expected = this.#run.order.model.changes.at(at, [all], true).sort().join();
      if (actual.sort().join() === expected) continue;
      this.#violate(`node ${id} returns ${actual} at revision ${at}, not ${expected}`);
    }
  }

  /** Checks a key's change history, newest first. */
  #checkChanges(id: number, projection: KvProjection, key: Key, index: LogIndex): void {
    const before = revision((this.#run.order.model.expected(index)?.revision ?? 0) + 1);
    const changes = projection.history(key, { before, bytesMax: 1e9, limit: 1 }).changes();
    const actual = changes[0]?.item ?? null;
    const { value } = this.#run.order.model.versionAt(key, index);
    if (value === (actual && textOf(actual.value))) return;
    this.#violate(`node ${id} returns a wrong change of ${key} before revision ${before}`);
  }

  /** Records the reads for the linearizability check. */
  #record(
    results: readonly OperationResult[],
    invocation: {
      readonly client: string;
      readonly invokedAt: number;
      readonly revision: Revision;
    },
  ): void {
    const { clients, cluster, scenario } = this.#run;
    const { client, invokedAt, revision: at } = invocation;
    const keys = new Set(scenario.setup.keys.map(textToKey));
    for (const { key, modRevision, value } of results.flatMap(collectItems)) {
      if (!keys.has(key)) continue;
      const operation = clients.history.begin({ client, invokedAt, key, call: { kind: "get" } });
      const answer = { kind: "value", value: textOf(value), modRevision, revision: at } as const;
      operation.succeed(answer, cluster.clock.nowMs);
    }
  }

  #violate(detail: string): never {
    return this.#run.cluster.violate(HISTORICAL_READS, detail);
  }
}

const collectItems = (result: OperationResult): readonly KeyValue[] =>
  result.op === "range" ? [...result.items] : [];
