/** The life cycle that all parts of a node share, and the timer for their periodic work. */
import type { CommandResult } from "../../model/command";
import type { Hello } from "../../model/messages";
import type { LogEntry, NodeId, SnapshotInfo } from "../../model/types";
import type { KvProjection } from "../../store/kv/kv-projection";
import type { Clock } from "../runtime/clock";
import type { RoleStatus } from "./raft.actor";

/**
 * A part of a node. The node calls each hook on all modules that have it, in the order of their
 * list, except where `stateListeners` in `node-parts.ts` gives another order.
 */
export interface Module {
  start?(): void;
  /** Cancels the module's timers and completes everything that waits in it. */
  stop?(): void;
  /** Called after each entry, so it must be cheap. `result` is null if there is no command. */
  onEntryApplied?(entry: LogEntry, result: CommandResult | null): void;
  /**
   * A snapshot from the leader is installed. The applier moves `loaded` into the node's projection:
   * modules before it read `loaded`, and modules after it read the projection.
   */
  onInstalled?(snapshot: SnapshotInfo, loaded: KvProjection): void;
  /** Called after each slice of applied entries, and after a snapshot has replaced the state. */
  onApplied?(): void;
  /** This node's role, its term, the leader or the target of a leadership transfer has changed. */
  onRoleChanged?(status: RoleStatus): void;
  /** A peer has completed the handshake. */
  onPeerHello?(hello: Hello): void;
  onPeerLost?(peer: NodeId): void;
}

export interface Interval {
  start(): void;
  stop(): void;
}

/**
 * Runs `work` repeatedly between `start` and `stop`; `work` itself may stop it. A function for
 * `delayMs` is called before each wait.
 */
export function every(clock: Clock, delayMs: number | (() => number), work: () => void): Interval {
  let timer: unknown = null;
  const arm = () => {
    const armed = clock.setTimeout(
      () => {
        work();
        if (timer === armed) arm();
      },
      typeof delayMs === "number" ? delayMs : delayMs(),
    );
    timer = armed;
  };
  return {
    start: () => {
      if (timer === null) arm();
    },
    stop: () => {
      if (timer !== null) clock.clearTimeout(timer);
      timer = null;
    },
  };
}
