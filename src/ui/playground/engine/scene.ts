/** What the page shows of a world at one moment, as plain data. */
import { configurationOf, majority } from "../../../machines/raft/context";
import { logIndex } from "../../../model/types";
import type { EntryLabel } from "./labels";
import { type Flight, LATENCY_MS, type NodeRecord } from "./narrator";
import type { World } from "./world";

/** The page shows this many of the last indexes. */
export const LOG_COLUMNS_MAX = 40;

export interface Cell extends EntryLabel {
  readonly index: number;
  readonly term: number;
  /** `committed` is what this node knows. `unsynced` is only in its memory. */
  readonly status: "unsynced" | "stored" | "committed";
}

export interface SceneNode extends Pick<NodeRecord, "state" | "transition"> {
  readonly id: number;
  readonly role: "leader" | "candidate" | "pre-candidate" | "follower" | "learner";
  readonly process: "running" | "paused" | "down";
  readonly term: number;
  readonly votedFor: number | null;
  readonly hasSlowDisk: boolean;
  /** The remaining part of the election timer, from 1 to 0, or null if none runs. */
  readonly timer: number | null;
  /** The entries up to this index were replaced by a snapshot. */
  readonly baseIndex: number;
  readonly snapshotIndex: number;
  readonly lastIndex: number;
  readonly cells: readonly Cell[];
}

export interface Scene {
  readonly nodes: readonly SceneNode[];
  readonly links: readonly { readonly a: number; readonly b: number; readonly isCut: boolean }[];
  /** `progress` runs from 0 to 1. */
  readonly flights: readonly (Flight & { readonly progress: number })[];
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly voters: number;
  readonly majority: number;
}

export function sceneOf(world: World): Scene {
  const { ids, narrator, sim } = world;
  const lastIndex = Math.max(...ids.map((id) => lastIndexOf(world, id)));
  const firstIndex = Math.max(1, lastIndex - LOG_COLUMNS_MAX + 1);
  const voters = Math.max(...ids.map((id) => configurationOf(world.contextOf(id)).voters.length));
  return {
    nodes: [...narrator.nodes.values()].map((record) => nodeOf(world, record, firstIndex)),
    links: ids.flatMap((a) =>
      ids.filter((b) => a < b).map((b) => ({ a, b, isCut: world.isCut(a, b) })),
    ),
    flights: narrator.flights.map((flight) => ({
      ...flight,
      progress: (sim.nowMs - flight.sentMs) / LATENCY_MS,
    })),
    firstIndex,
    lastIndex,
    voters,
    majority: majority(voters),
  };
}

/** A node that is down is shown with the entries that it is sure to have on disk. */
function lastIndexOf(world: World, id: number): number {
  const { running, witness } = world.sim.node(id);
  return running === null ? witness.durableIndex : witness.lastIndex;
}

function nodeOf(world: World, record: NodeRecord, firstIndex: number): SceneNode {
  const { context, state, timer, transition } = record;
  const { id, log } = context;
  const { isPaused, running } = world.sim.node(id);
  const role = roleOf(record);
  const left = timer && (timer.dueMs - world.sim.nowMs) / (timer.dueMs - timer.startMs);
  const hasTimer = running !== null && role !== "learner" && left !== null;
  return {
    id,
    role,
    process: running === null ? "down" : isPaused ? "paused" : "running",
    state,
    transition,
    term: context.currentTerm,
    votedFor: context.votedFor,
    hasSlowDisk: world.slowDisks.has(id),
    timer: hasTimer ? Math.max(0, Math.min(1, left)) : null,
    baseIndex: log.baseIndex,
    snapshotIndex: context.snapshot?.lastIndex ?? 0,
    lastIndex: lastIndexOf(world, id),
    cells: cellsOf(world, record, Math.max(firstIndex, log.baseIndex + 1)),
  };
}

function roleOf({ context, state }: NodeRecord): SceneNode["role"] {
  if (context.leadership !== null) return "leader";
  if (state === "candidate") return state;
  if (state === "preCandidate") return "pre-candidate";
  const isVoter = configurationOf(context).voters.some(({ id }) => id === context.id);
  return isVoter ? "follower" : "learner";
}

function cellsOf(world: World, { context }: NodeRecord, firstIndex: number): readonly Cell[] {
  const { witness } = world.sim.node(context.id);
  const length = Math.max(0, lastIndexOf(world, context.id) - firstIndex + 1);
  return Array.from({ length }, (_, offset) => {
    const index = firstIndex + offset;
    const term = witness.termAt(logIndex(index));
    const label = world.narrator.labelOf(index, term) ?? { text: "", isInternal: true };
    const stored = index <= context.commitIndex ? "committed" : "stored";
    return { ...label, index, term, status: index > witness.durableIndex ? "unsynced" : stored };
  });
}
