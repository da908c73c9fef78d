/** Gives tests the internals of a node, so that they need not know how it holds them. */

import type { NodeParts } from "../../src/actors/node-parts";
import type { RaftActor } from "../../src/actors/raft/raft.actor";
import { RaftNode } from "../../src/actors/raft-node";
import type { Clock } from "../../src/actors/runtime/clock";
import type { SimulatedNode } from "../../src/simulation/node/node";

/** The live modules of a node, by name. */
export interface NodeInternals extends NodeParts {
  /** The current context of the Raft machine. */
  readonly context: RaftActor["context"];
  readonly clock: Clock;
}

type Started = RaftNode | { readonly actor: RaftNode };
type AnyNode = Started | Pick<SimulatedNode, "running"> | null | undefined;

/** Invariants inspect every node after every event, so the result is built once per process. */
const inspected = new WeakMap<RaftNode, NodeInternals>();

/** Returns the internals of a node, or undefined if it is not running. */
export function inspect(node: Started): NodeInternals;
export function inspect(node: AnyNode): NodeInternals | undefined;
export function inspect(node: AnyNode): NodeInternals | undefined {
  const started = node && "running" in node ? node.running : node;
  if (!started) return undefined;
  const actor = started instanceof RaftNode ? started : started.actor;
  let internals = inspected.get(actor);
  if (internals === undefined) {
    const { handle, parts } = actor;
    internals = {
      ...parts,
      clock: Reflect.get(handle, "options").clock,
      get context() {
        return parts.raft.context;
      },
    };
    inspected.set(actor, internals);
  }
  return internals;
}
