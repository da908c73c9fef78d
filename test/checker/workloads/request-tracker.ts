/** Sends requests to nodes, checks their deadlines and counts their outcomes. */

import type { Command } from "../../../src/model/command";
import { RequestError } from "../../../src/model/errors";
import type { KeySpan } from "../../../src/model/txn";
import type { LeaseId, LogIndex } from "../../../src/model/types";
import { indexPlus } from "../../../src/model/types";
import type { Watch, WatchRequest, WatchSink } from "../../../src/model/watch";
import type { SimulatedCluster } from "../../../src/simulation/cluster/cluster";
import type { WriteCall } from "../../../src/simulation/cluster/write-call";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import type { KvProjection } from "../../../src/store/kv/kv-projection";
import { inspect } from "../../support/inspect";
import { RESPONSE_IN_TIME } from "../check-names";
import { checkResponseTime } from "../liveness/response-time";
import type { WrongCopies } from "../liveness/wrong-copies";
import { commandIdentity } from "../models/log-order";
import type { Run } from "../run";
import type { LogicalWrite } from "./logical-write";

/** What a node has applied, at some moment. */
export interface Copy {
  readonly projection: KvProjection;
  readonly appliedIndex: LogIndex;
}

/** A pending request. */
interface SendRequest {
  readonly node: SimulatedNode;
  /** null for a read. */
  readonly logicalWrite: LogicalWrite | null;
}

interface RequestOptions<Answer> extends SendRequest {
  readonly timeoutMs: number;
  readonly settle: (end: Answer | "refused" | "lost") => void;
  readonly send: Parameters<typeof SimulatedNode.prototype.ask<Answer>>[1];
}

export class RequestTracker {
  /** Number of reads and writes by outcome: "ok", "unknown" or the error code. */
  readonly ends = new Map<string, number>();
  readonly #cluster: SimulatedCluster;
  readonly #wrongCopies: WrongCopies;
  readonly #open = new Set<SendRequest>();

  constructor({ cluster, wrongCopies }: Pick<Run, "cluster" | "wrongCopies">) {
    this.#cluster = cluster;
    this.#wrongCopies = wrongCopies;
  }

  /** Checks that a node that stops gracefully has completed all its requests. */
  checkNoneOpen(node: SimulatedNode): void {
    if (node.process.isOver) return;
    // Requests that the node has not read yet are exempt.
    const openCount = [...this.#open].filter((open) => open.node === node).length;
    const left = openCount - node.unheardCallers;
    if (left > 0)
      this.#cluster.violate(
        RESPONSE_IN_TIME,
        `node ${node.id} stops with ${left} pending requests`,
      );
  }

  /**
   * Whether a write that was appended and sent only once is still pending. A deposed leader must
   * immediately report its outcome as unknown.
   */
  awaits(node: SimulatedNode, command: Command | WriteCall): boolean {
    const wanted = commandIdentity(command);
    // The leader proposes compactions too, so their origin is unknown.
    if (wanted === null) return false;
    return [...this.#open].some(
      ({ node: target, logicalWrite }) =>
        target === node &&
        logicalWrite?.attempts === 1 &&
        commandIdentity(logicalWrite.command) === wanted,
    );
  }

  /**
   * Waits until a linearizable read is safe, then calls `onReadable` in the same event.
   * A read of only `span` may be served ahead of an unfinished entry.
   */
  whenReadable(
    node: SimulatedNode,
    timeoutMs: number,
    onReadable: (copy: Copy) => void,
    span?: KeySpan,
  ): void {
    this.ask<RequestError | Copy>({
      node,
      logicalWrite: null,
      timeoutMs,
      settle: (end) => {
        if (typeof end === "string") this.count(end);
        else if (end instanceof RequestError) this.count(end.code);
        else {
          this.count("ok");
          if (!this.#wrongCopies.has(node)) onReadable(end);
        }
      },
      send: (actor, answer) =>
        inspect(actor).reads.submit({
          origin: "client",
          span,
          timeoutMs,
          settle(readIndex) {
            const { projection } = node.running ?? {};
            if (readIndex instanceof RequestError) answer(readIndex);
            else if (projection) {
              const isAhead =
                span !== undefined &&
                projection.hasUnfinishedEntry &&
                readIndex > projection.appliedIndex;
              answer({
                projection,
                appliedIndex: indexPlus(projection.appliedIndex, Number(isAhead)),
              });
            }
          },
        }),
    });
  }

  /** Starts a watch that sends its events to `sink`. */
  watch(
    node: SimulatedNode,
    request: WatchRequest,
    { sink, timeoutMs }: { readonly sink: WatchSink; readonly timeoutMs: number },
    settle: (end: Watch | RequestError | "refused" | "lost") => void,
  ): void {
    this.ask<Watch | RequestError>({
      node,
      logicalWrite: null,
      timeoutMs,
      settle,
      send: (actor, answer) => actor.handle.watch(request, timeoutMs, sink, answer),
    });
  }

  /** Renews a lease. */
  renew(
    node: SimulatedNode,
    lease: LeaseId,
    timeoutMs: number,
    settle: (end: readonly number[] | RequestError | "refused" | "lost") => void,
  ): void {
    this.ask<readonly number[] | RequestError>({
      node,
      logicalWrite: null,
      timeoutMs,
      settle,
      send: (actor, answer) => inspect(actor).renewals.renew([lease], { timeoutMs }, answer),
    });
  }

  /** Sends a request and checks that it completes by its deadline. */
  protected ask<Answer>({
    node,
    logicalWrite,
    timeoutMs,
    settle,
    send,
  }: RequestOptions<Answer>): void {
    const pending = { node, logicalWrite };
    this.#open.add(pending);
    const isAnswered = () => !this.#open.has(pending);
    node.ask<Answer>(
      (end) => {
        this.#open.delete(pending);
        settle(end);
      },
      (actor, answer) => {
        checkResponseTime(this.#cluster, { node, timeoutMs, isAnswered });
        send(actor, answer);
      },
    );
  }

  count(end: string): void {
    this.ends.set(end, (this.ends.get(end) ?? 0) + 1);
  }
}
