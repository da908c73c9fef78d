/** Clients that read and write keys through an API. Every response is checked against the model. */

import { GrpcError, STATUS } from "../../../src/api/grpc/calls";
import { isClientError } from "../../../src/client";
import { textToKey } from "../../../src/model/key";
import { DEFAULT_REQUEST_LIMITS, type RequestLimits } from "../../../src/model/request-limits";
import type { KeySpan, Operation, Txn } from "../../../src/model/txn";
import { summarize } from "../../../src/model/txn-summary";
import { type Key, type LogIndex, logIndex } from "../../../src/model/types";
import type { ClientHost } from "../../../src/simulation/clients/client-network";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { REQUEST_LIMITS, RESPONSES } from "../check-names";
import type { Answer, Call, PendingOperation } from "../linearizability/history";
import { isOnJob } from "../models/job-model";
import { type Excess, exceedsEtcdNesting, excessOf } from "../models/request-size";
import { inSpan, type Plan, textOf } from "../models/txn-model";
import type { Run } from "../run";
import { fitsRest, type Observed, sendByEtcd, sendByRest } from "./key-apis";
import { ADMIN_TOKEN, type Via } from "./programs";

/** How requests at a limit and beyond it are counted among the outcomes of a run. */
export const LIMIT_OUTCOMES = {
  bytes: { at: "applied at the size limit", beyond: "refused for its size" },
  operations: { at: "applied at the operation limit", beyond: "refused for its operations" },
} as const;

const HOSTS = 2;

/** With these statuses, etcd's API promises that nothing was written. */
const NOT_APPLIED: readonly number[] = [
  STATUS.INVALID_ARGUMENT,
  STATUS.NOT_FOUND,
  STATUS.PERMISSION_DENIED,
  STATUS.UNAUTHENTICATED,
];

interface Request {
  readonly node: SimulatedNode;
  readonly txn: Txn;
  readonly via: Via;
  readonly timeoutMs: number;
  /** Whether its values already distinguish it from every other write. */
  readonly isUnique?: boolean;
}

/** A put or delete of one key that a transaction may perform. */
interface PossibleWrite {
  readonly key: string;
  /** Unique to this write; null for a delete. */
  readonly value: string | null;
  readonly operation: PendingOperation;
  timesMax: number;
}

export class KeyClients {
  readonly #run: Run;
  readonly #hosts: ClientHost[] = [];
  readonly #writes: Omit<PossibleWrite, "operation">[] = [];

  constructor(run: Run) {
    this.#run = run;
  }

  get limits(): RequestLimits {
    return this.#run.scenario.setup.requestLimits ?? DEFAULT_REQUEST_LIMITS;
  }

  /** Sends the request of the action `id`. */
  send(id: number, request: Request): void {
    this.#run.programs.runOn(this.hostFor(id), async (host) => {
      await this.sendFrom(host, id, request);
    });
  }

  /** Sends a request from a running program, and returns the result of `check`. */
  sendFrom(host: ClientHost, id: number, request: Request): Promise<boolean> {
    const { isUnique, node, timeoutMs, txn: drawn, via } = request;
    const { order, programs } = this.#run;
    const isRest = via === "rest" && fitsRest(drawn);
    const txn = isRest || isUnique ? drawn : withIdentity(drawn, id);
    return this.check(`client-${id}`, txn, () =>
      isRest
        ? sendByRest(programs.client(host, node), txn, timeoutMs)
        : sendByEtcd(order.model, { host, node, timeoutMs, token: ADMIN_TOKEN }, txn),
    );
  }

  /** Starts the requests in one turn through one REST client, which gathers them into batches. */
  sendTogether(
    host: ClientHost,
    node: SimulatedNode,
    requests: readonly (Pick<Request, "timeoutMs" | "txn"> & { readonly id: number })[],
  ): void {
    const { programs } = this.#run;
    programs.runOn(host, async () => {
      const client = programs.client(host, node);
      for (const { id, timeoutMs, txn } of requests) {
        const send = () => sendByRest(client, txn, timeoutMs);
        this.check(`client-${id}`, txn, send).catch(programs.tolerate);
      }
    });
  }

  /** Returns the host for the action `id`, and replaces it if it has died. */
  hostFor(id: number): ClientHost {
    const known = this.#hosts[id % HOSTS];
    const { network } = this.#run.programs;
    const host = known && !known.process.isOver ? known : network.addHost(`keys-${id}`);
    this.#hosts[id % HOSTS] = host;
    return host;
  }

  /**
   * Calls `send`, records the call in the history, and checks its response. Rethrows its error,
   * unless a limit refused it. Returns false if that refusal left the outcome unknown.
   */
  async check(client: string, txn: Txn, send: () => Promise<Observed>): Promise<boolean> {
    const { clients, cluster, globalState } = this.#run;
    const invokedAt = cluster.clock.nowMs;
    const { committedIndex } = globalState;
    const writes = this.#beginWrites(txn, { client, invokedAt });
    const excess = excessOf(txn, this.limits);
    const isBeyond = excess.bytes > 0 || excess.operations > 0;
    if (isBeyond) this.#forbidPuts(txn);
    let observed: Observed;
    try {
      observed = await send();
    } catch (error) {
      const isDenied = isClientError(error)
        ? error.facts.outcome === "not_applied"
        : error instanceof GrpcError && NOT_APPLIED.includes(error.code);
      if (isDenied) for (const write of writes) this.#deny(write);
      if (!isRefusedByLimit(error)) throw error;
      const isNested =
        error instanceof GrpcError && exceedsEtcdNesting(txn, this.limits.txnOperationsMax);
      if (!isBeyond && !isNested) this.#violateLimits(excess, `is refused: ${error}`);
      if (isDenied) this.#countLimits(excess, "beyond");
      return isDenied;
    }
    if (isBeyond) this.#violateLimits(excess, "succeeds");
    this.#countLimits(excess, "at");
    clients.count("ok through an API");
    const { plan, revision } = this.#explain(txn, observed, this.#revisionAt(committedIndex));
    const pending = new Set(writes);
    for (const { key, version } of plan.writes) {
      const write = writes.find((one) => one.key === key && one.value === version.value);
      if (write === undefined) continue;
      pending.delete(write);
      const answer: Answer =
        write.value === null
          ? { kind: "deleted", deleted: true, revision }
          : { kind: "set", revision };
      write.operation.succeed(answer, cluster.clock.nowMs);
    }
    for (const write of pending) this.#deny(write);
    if (summarize(txn).isReadOnly) this.#recordReads(txn, revision, { client, invokedAt });
    return true;
  }

  /** However often a write was retried, it was applied at most once, and never if it was denied. */
  checkWrittenOnce(): void {
    const { cluster, order } = this.#run;
    for (const { key, timesMax, value } of this.#writes) {
      if (value === null) continue;
      let times = 0;
      let version = order.model.versionAt(key, logIndex(order.model.lastIndex));
      for (; version.index > 0; version = order.model.versionAt(key, logIndex(version.index - 1))) {
        if (version.value === value) times++;
      }
      if (times > timesMax) cluster.violate(RESPONSES, `${value} was written ${times} times`);
    }
  }

  /** Makes `checkWrittenOnce` fail if any value of the transaction is ever written. */
  #forbidPuts(txn: Txn): void {
    for (const step of stepsOf(txn)) {
      if (step.op !== "put" || step.value === null) continue;
      this.#writes.push({ key: step.key, value: textOf(step.value), timesMax: 0 });
    }
  }

  #countLimits(excess: Excess, side: "at" | "beyond"): void {
    for (const limit of ["bytes", "operations"] as const) {
      const isReached = side === "at" ? excess[limit] === 0 : excess[limit] > 0;
      if (isReached) this.#run.clients.count(LIMIT_OUTCOMES[limit][side]);
    }
  }

  #violateLimits({ bytes, operations }: Excess, outcome: string): never {
    const request = `a request with an excess of ${bytes} bytes and ${operations} operations`;
    return this.#run.cluster.violate(REQUEST_LIMITS, `${request} ${outcome}`);
  }

  /** A response reflects every entry that was committed before its request. */
  #revisionAt(committedIndex: LogIndex): number {
    const { cluster, order } = this.#run;
    if (committedIndex > order.model.lastIndex) {
      cluster.violate(
        RESPONSES,
        `a response overtakes entry ${committedIndex}, which no node has begun`,
      );
    }
    return order.model.expected(committedIndex)?.revision ?? 0;
  }

  /** Finds a revision since `floor` at which the model gives the same response and changes. */
  #explain(txn: Txn, observed: Observed, floor: number): { plan: Plan; revision: number } {
    const { cluster, order } = this.#run;
    const { model } = order;
    const last = Math.min(observed.revision ?? Number.POSITIVE_INFINITY, model.present.revision);
    let expected = "no such revision";
    for (let at = Math.max(floor, (observed.revision ?? 0) - 1); at <= last; at++) {
      const plan = model.read(txn, model.indexOf(at));
      const revision = plan.writes.length > 0 ? at + 1 : at;
      if (revision > last || revision !== (observed.revision ?? revision)) continue;
      expected = plan.reason ?? `${plan.path} ${plan.results}`;
      const isWritten = plan.writes.every(({ key, version }) => {
        const stored = model.versionAt(key, model.indexOf(revision));
        return stored.value === version.value && stored.lease === version.lease;
      });
      const isSame =
        plan.reason === null &&
        plan.path.startsWith("1") === observed.succeeded &&
        matchesAll(observed.results, JSON.parse(plan.results));
      if (isWritten && isSame) return { plan, revision };
    }
    const [request, response] = [txn, observed].map((part) => JSON.stringify(part));
    const detail = `${request}, sent at revision ${floor}, returned ${response}, not ${expected}`;
    return cluster.violate(RESPONSES, detail);
  }

  /** Only the scenario's keys are searched for a linearization. */
  #beginWrites(txn: Txn, call: { client: string; invokedAt: number }): PossibleWrite[] {
    const { history } = this.#run.clients;
    const id = history.operations.length;
    const writes = stepsOf(txn).flatMap((step, branch) => {
      if (step.op === "range" || isOnJob(step)) return [];
      const value = step.op === "put" && step.value !== null ? textOf(step.value) : null;
      const write: Call =
        value === null
          ? { kind: "delete", condition: null }
          : { kind: "set", value, condition: null };
      const invocation = { ...call, call: write, txn: { id, branch } };
      return this.#keysIn({ end: null, ...step }).map((key) => {
        return { key, value, operation: history.begin({ ...invocation, key }), timesMax: 1 };
      });
    });
    this.#writes.push(...writes);
    return writes;
  }

  /** `#explain` has shown that the client saw the state of this revision. */
  #recordReads(txn: Txn, at: number, call: { client: string; invokedAt: number }): void {
    const { clients, cluster, order } = this.#run;
    const [step] = txn.success;
    if (txn.compares.length > 0 || step?.op !== "range" || step.end !== null) return;
    for (const key of step.options.revision === 0 ? this.#keysIn(step) : []) {
      const { modRevision, value } = order.model.versionAt(key, order.model.indexOf(at));
      const answer: Answer =
        value === null ? { kind: "absent" } : { kind: "value", value, modRevision };
      const operation = clients.history.begin({ ...call, key, call: { kind: "get" } });
      operation.succeed(answer, cluster.clock.nowMs);
    }
  }

  #keysIn(span: KeySpan): string[] {
    return this.#run.scenario.setup.keys.map(textToKey).filter((key) => inSpan(key, span));
  }

  #deny(write: PossibleWrite): void {
    write.timesMax = 0;
    write.operation.fail(this.#run.cluster.clock.nowMs);
  }
}

/** Both APIs report too many operations as an invalid request, so only the message shows it. */
const isRefusedByLimit = (error: unknown): boolean =>
  isClientError(error, "too_large") ||
  ((isClientError(error, "invalid_request") ||
    (error instanceof GrpcError && error.code === STATUS.INVALID_ARGUMENT)) &&
    /too large|too many operations|at most \d+/.test(error.message));

const stepsOf = ({ failure, success }: Txn): Exclude<Operation, { op: "txn" }>[] =>
  [...success, ...failure].flatMap((step) => (step.op === "txn" ? stepsOf(step) : [step]));

const matchesAll = (observed: readonly unknown[] | undefined, expected: unknown[]): boolean =>
  observed === undefined ||
  (observed.length === expected.length &&
    observed.every((one, at) => matches(one as unknown[], expected[at] as unknown[])));

/** Compares the fields of one result that the API reports. */
const matches = (observed: unknown[], expected: unknown[]): boolean =>
  observed.every((field, at) => {
    if (observed[0] === "txn" && at === 2)
      return matchesAll(field as unknown[], expected[at] as unknown[]);
    return field === undefined || JSON.stringify(field) === JSON.stringify(expected[at]);
  });

/**
 * etcd's writes have no idempotency key, and the log must not hold such a write twice. This makes
 * a write differ from all others without changing its effect.
 */
function withIdentity(txn: Txn, id: number): Txn {
  const [step] = txn.success;
  const isSingle = txn.compares.length + txn.success.length + txn.failure.length === 1;
  if (summarize(txn).isReadOnly || (isSingle && step?.op === "put" && step.value !== null))
    return txn;
  if (isSingle && step?.op === "delete" && step.end === null) {
    return { ...txn, success: [{ ...step, end: `${step.key}\0${id}` as Key }] };
  }
  const isAbsent = { end: null, target: "version", relation: "equal", operand: 0 } as const;
  return { ...txn, compares: [...txn.compares, { key: textToKey(`absent-${id}`), ...isAbsent }] };
}
