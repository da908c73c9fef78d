/** Clients that send requests and check the responses against the log order. */

import { votersOf } from "../../../src/machines/raft/context";
import type { Command, CommandResult, TxnCommand, TxnResult } from "../../../src/model/command";
import { RequestError } from "../../../src/model/errors";
import { textToKey } from "../../../src/model/key";
import type { Requester } from "../../../src/model/shares";
import type { OperationResult } from "../../../src/model/txn";
import type { Key, KeyValue, LogIndex, Revision } from "../../../src/model/types";
import { logIndex, NO_ACCOUNT, revision } from "../../../src/model/types";
import { trusted } from "../../../src/simulation/cluster/pending-request";
import { toCommand, type WriteCall } from "../../../src/simulation/cluster/write-call";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { type KeyRange, pageOf } from "../../store/kv/pages";
import { inspect } from "../../support/inspect";
import { buildTxnResult } from "../../support/projection-reads";
import { ACKNOWLEDGED_IS_DURABLE } from "../check-names";
import { contextOf } from "../invariants/invariant";
import { HistoryRecorder, type PendingOperation } from "../linearizability/history";
import {
  checkLinearizability,
  type LinearizabilityResult,
} from "../linearizability/linearizability";
import { commandIdentity, type Floor, type LogOrder } from "../models/log-order";
import { textOf } from "../models/txn-model";
import type { Run } from "../run";
import { type LogicalWrite, recordWrite } from "./logical-write";
import { type Copy, RequestTracker } from "./request-tracker";

const PACED: Requester = { holder: NO_ACCOUNT, isPaced: true };

type WriteEnd = CommandResult | RequestError | "refused" | "lost";

/** The target node and timeout of one attempt. */
interface Attempt {
  readonly node: SimulatedNode;
  readonly timeoutMs: number;
}

export class Clients extends RequestTracker {
  readonly history = new HistoryRecorder();
  readonly #run: Run;
  readonly #order: LogOrder;
  readonly #writes = new Map<number, LogicalWrite>();
  readonly #requested = new Set<string>();
  readonly #keys: readonly Key[];
  readonly #lastRevisions = new Map<string, Revision>();
  /** Submitted writes have negative numbers. */
  #lastSubmitted = 0;

  constructor(run: Run, order: LogOrder) {
    super(run);
    this.#run = run;
    this.#keys = run.scenario.setup.keys.map(textToKey);
    this.#order = order;
  }

  /** Returns the key's last observed revision, or an unused revision if there is none. */
  lastRevision(name: string): Revision {
    return this.#lastRevisions.get(textToKey(name)) ?? revision(Number.MAX_SAFE_INTEGER);
  }

  write(id: number, node: SimulatedNode, command: Command | WriteCall, timeoutMs: number): void {
    this.#attempt(this.#createWrite(id, command), node, timeoutMs);
  }

  /** Submits a write that no other client retries. `onDecided` receives its result. */
  submit(
    node: SimulatedNode,
    command: Command | WriteCall,
    timeoutMs: number,
    onDecided: (result: CommandResult) => void = () => {},
  ): void {
    const logicalWrite = { ...this.#createWrite(--this.#lastSubmitted, command), onDecided };
    this.#attempt(logicalWrite, node, timeoutMs);
  }

  /** Like `submit`, for a client of the etcd port, which does not retry after a refusal. */
  submitPaced(
    node: SimulatedNode,
    command: WriteCall,
    timeoutMs: number,
    onDecided: () => void = () => {},
  ): void {
    const created = this.#createWrite(--this.#lastSubmitted, command);
    this.#attempt({ ...created, isPaced: true, onDecided }, node, timeoutMs);
  }

  /** Whether the same command was already sent with the same idempotency key. */
  hasRequested(command: Command | WriteCall): boolean {
    return this.#requested.has(commandIdentity(command) ?? "");
  }

  /** Returns an earlier single-key write if it had an idempotency key. */
  keyedWrite(id: number): WriteCall | null {
    const { command } = this.#writes.get(id) ?? {};
    if (command?.op !== "set" && command?.op !== "delete") return null;
    return command.idempotencyKey === null ? null : command;
  }

  /** Retries a recent write that had an idempotency key, regardless of its outcome. */
  retry(id: number, node: SimulatedNode, timeoutMs: number): void {
    const earlier = this.#writes.get(id);
    if (!earlier || earlier.command.idempotencyKey === null) return;
    const { clock, recipe } = this.#run.cluster;
    // The first result may have been evicted by then, so that the write would be applied again.
    const isLate = clock.nowMs + timeoutMs - earlier.createdMs > recipe.idempotencyLimits.ageMsMin;
    if (this.#run.exemptions.applies("lateRetry", isLate)) return;
    this.#order.onRetried(earlier.command);
    // A write that definitely failed is recorded as a new operation.
    const logicalWrite = earlier.isDenied ? this.#createWrite(id, earlier.command) : earlier;
    this.#attempt(logicalWrite, node, timeoutMs);
  }

  /** Checks the recorded history for linearizability. */
  checkHistory(): LinearizabilityResult {
    return checkLinearizability(this.history.operations);
  }

  /** A linearizable read. */
  read(id: number, node: SimulatedNode, name: string, timeoutMs: number): void {
    const key = textToKey(name);
    const floor = this.#floor();
    const invocation = { ...this.#invocation(id), key, call: { kind: "get" } } as const;
    const operation = this.history.begin(invocation);
    this.whenReadable(
      node,
      timeoutMs,
      ({ projection, appliedIndex }) =>
        this.#onRead(key, projection.get(key) ?? null, appliedIndex, { floor, operation }),
      { key, end: null },
    );
  }

  /** A linearizable list. */
  list(node: SimulatedNode, range: KeyRange, timeoutMs: number): void {
    const floor = this.#floor();
    this.whenReadable(node, timeoutMs, ({ projection, appliedIndex }) =>
      this.#order.onListed(range, pageOf(projection, range), appliedIndex, floor),
    );
  }

  /** A stale read, which reports its age. */
  readStale(node: SimulatedNode, name: string): void {
    if (!node.running || node.isPaused || this.#run.wrongCopies.has(node)) return;
    const { actor, projection } = node.running;
    const ageMs = inspect(actor).rounds.stalenessMs(actor.appliedIndex);
    const requiredIndex = ageMs === null ? logIndex(0) : this.#run.freshness.owed(node, ageMs);
    this.count(ageMs === null ? "stale, of unknown age" : "stale");
    const key = textToKey(name);
    this.#order.onStaleRead(
      key,
      projection.get(key) ?? null,
      projection.appliedIndex,
      requiredIndex,
    );
  }

  #onRead(
    key: string,
    item: KeyValue | null,
    index: LogIndex,
    { floor, operation }: { readonly floor: Floor; readonly operation: PendingOperation },
  ): void {
    this.#order.onRead(key, item, index, floor);
    const nowMs = this.#run.cluster.clock.nowMs;
    if (item === null) operation.succeed({ kind: "absent" }, nowMs);
    else {
      const { modRevision } = item;
      this.#lastRevisions.set(key, modRevision);
      operation.succeed({ kind: "value", value: textOf(item.value), modRevision }, nowMs);
    }
  }

  #createWrite(id: number, command: Command | WriteCall): LogicalWrite {
    const logicalWrite: LogicalWrite = {
      command,
      floor: this.#floor(),
      createdMs: this.#run.cluster.clock.nowMs,
      record: recordWrite(this.history, command, { ...this.#invocation(id), keys: this.#keys }),
      isDoubtful: false,
      isSettled: false,
      isDenied: false,
      inFlight: 0,
      attempts: 0,
    };
    this.#writes.set(id, logicalWrite);
    this.#requested.add(commandIdentity(command) ?? "");
    return logicalWrite;
  }

  #attempt(logicalWrite: LogicalWrite, node: SimulatedNode, timeoutMs: number): void {
    logicalWrite.inFlight++;
    logicalWrite.attempts++;
    this.ask<CommandResult | RequestError>({
      node,
      logicalWrite,
      timeoutMs,
      settle: (end) => {
        logicalWrite.inFlight--;
        this.#onWritten(logicalWrite, { node, timeoutMs }, end);
      },
      send: (actor, answer) =>
        inspect(actor).proposals.propose(
          toCommand(logicalWrite.command),
          { ...trusted(timeoutMs), ...(logicalWrite.isPaced && { requester: PACED }) },
          answer,
        ),
    });
  }

  #onWritten(logicalWrite: LogicalWrite, at: Attempt, end: WriteEnd): void {
    const { command, record } = logicalWrite;
    const nowMs = this.#run.cluster.clock.nowMs;
    const isWrong = typeof end === "object" && "kind" in end && this.#run.wrongCopies.isWrong(end);
    if (
      end === "lost" ||
      isWrong ||
      (end instanceof RequestError && end.facts.outcome === "unknown")
    ) {
      this.count("unknown");
      logicalWrite.isDoubtful = true;
      return;
    }
    const isForbidden = typeof end === "object" && "reason" in end && end.reason === "forbidden";
    if (end === "refused" || end instanceof RequestError || isForbidden) {
      this.count(end instanceof RequestError ? end.code : "refused");
      if (logicalWrite.isDoubtful || logicalWrite.isSettled || logicalWrite.inFlight > 0) return;
      logicalWrite.isDenied = true;
      this.#order.onDenied(command);
      record.fail(nowMs);
      return;
    }
    this.count("ok");
    this.#onDecided(logicalWrite, at, end);
  }

  #onDecided(
    logicalWrite: LogicalWrite,
    { node, timeoutMs }: Attempt,
    result: CommandResult,
  ): void {
    const { cluster, globalState } = this.#run;
    const { command, floor, record } = logicalWrite;
    this.#order.onDecided(command, result, floor);
    const { index } = result;
    // Only the responding leader has the commits of the current event.
    const chain = globalState.committedChain(index) ?? node.witness.chainAt(index);
    const voters = globalState.votersOf(index) ?? votersOf(contextOf(node));
    if (!globalState.isOnQuorum(voters, index, chain)) {
      cluster.violate(ACKNOWLEDGED_IS_DURABLE, `no quorum holds entry ${index}`);
    }
    const isFirst = !logicalWrite.isSettled;
    logicalWrite.isSettled = true;
    const { nowMs: atMs } = cluster.clock;
    logicalWrite.onDecided?.(result);
    const settle = (results: readonly OperationResult[] | null) => {
      if (isFirst) record.succeed({ result, results, atMs });
    };
    if (isFirst) this.#remember(command, result);
    if (command.op === "txn" && result.kind === "txn") {
      this.#readResults(command, result, { node, timeoutMs, settle });
    } else settle(null);
  }

  #remember(command: Command | WriteCall, result: CommandResult): void {
    if (command.op !== "set" && command.op !== "delete") return;
    if (result.kind === "set") this.#lastRevisions.set(command.key, result.revision);
    if (result.kind !== "preconditionFailed") return;
    this.#lastRevisions.set(command.key, result.modRevision);
  }

  /** Reads the operations' results on the client's node, once it has applied the entry. */
  #readResults(
    txn: TxnCommand,
    result: Extract<CommandResult, { kind: "txn" }>,
    {
      node,
      settle,
      timeoutMs,
    }: Attempt & { readonly settle: (results: readonly OperationResult[] | null) => void },
  ): void {
    const read = ({ projection }: Pick<Copy, "projection">) => {
      const results = (buildTxnResult(projection, txn, result) as TxnResult).results;
      this.#order.onResults(result, results, projection.appliedIndex);
      settle(results);
    };
    const { projection } = node.running ?? {};
    if (this.#run.wrongCopies.has(node)) settle(null);
    else if (projection && projection.appliedIndex >= result.index) read({ projection });
    else this.whenReadable(node, timeoutMs, read);
  }

  #floor(): Floor {
    return this.#order.floor(this.#run.globalState.committedIndex);
  }

  #invocation(id: number) {
    return { client: `client-${id}`, invokedAt: this.#run.cluster.clock.nowMs };
  }
}
