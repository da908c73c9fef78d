/**
 * Makes applying take time. A simulated log is short and its entries cost nothing, so a node is
 * given its committed entries one at a time instead. To the rest of the node, that is a long log.
 */
import { indexPlus, type LogIndex } from "../../../src/model/types";
import type { SimulatedCluster } from "../../../src/simulation/cluster/cluster";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";

/** Too slow to count as caught up, and too fast for a leader to step down over a stall. */
export const ENTRY_MS = 1500;

export interface SlowApply {
  /** False once the node applies at full speed again, or its process has ended. */
  readonly isActive: boolean;
  end(): void;
}

/** Slows a running node down until `isOver` holds, or `end` is called. */
export function slowDownApply(
  node: SimulatedNode,
  isOver = () => false,
  entryMs = ENTRY_MS,
): SlowApply {
  const { process, running } = node;
  if (running === null) throw new Error(`node ${node.id} is not running`);
  const { applier, clock, raft } = inspect(running);
  const applyThrough = applier.applyThrough.bind(applier);
  let isSlow = true;
  const end = () => {
    if (!isSlow) return;
    isSlow = false;
    clock.defer(() => applyThrough(raft.context.commitIndex));
  };
  applier.applyThrough = (commitIndex: LogIndex) => {
    if (isOver()) end();
    if (!isSlow) applyThrough(commitIndex);
  };
  const applyNext = () => {
    if (!isSlow) return;
    const { appliedIndex } = applier;
    if (appliedIndex < raft.context.commitIndex) applyThrough(indexPlus(appliedIndex, 1));
    if (isOver()) end();
    clock.setTimeout(applyNext, entryMs);
  };
  clock.setTimeout(applyNext, entryMs);
  return {
    get isActive() {
      return isSlow && !process.isOver;
    },
    end,
  };
}

/** Starts a stopped node, whose replay lasts until it is ended or the node has caught up. */
export function bootReplaying(cluster: SimulatedCluster, node: SimulatedNode): SlowApply {
  let replay: SlowApply | null = null;
  let isEnded = false;
  // A named node starts some time after its process.
  cluster.observe({
    onBooted(booted) {
      if (booted !== node || replay !== null || isEnded) return;
      replay = slowDownApply(node, () => inspect(node)?.lag.isCaughtUp === true);
    },
  });
  cluster.act(() => node.boot());
  return {
    get isActive() {
      return replay?.isActive ?? false;
    },
    end() {
      isEnded = true;
      replay?.end();
    },
  };
}
