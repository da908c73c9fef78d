/**
 * Encodes terms, rounds and node IDs as numbers. The invariants do several map lookups per message,
 * and numeric keys are much faster than strings.
 */

import type { NodeId, Term } from "../../../src/model/types";

/** More than any node's id. A named node gets a new one whenever it replaces itself. */
const IDS = 256;
/** More rounds than a leader opens in one term of a simulation. */
const ROUNDS = 2 ** 24;
/** More terms than a simulation has. Those of an old cluster are too high for an exact key. */
const TERMS = 2 ** 20;

/** Encodes a direction between two nodes in one term. */
export const wayOf = (term: Term | number, from: NodeId, to: NodeId): number =>
  ((term % TERMS) * IDS + from) * IDS + to;

/** Encodes a round of a term for one node. */
export const roundOf = (term: Term | number, round: number, node: NodeId): number =>
  ((term % TERMS) * ROUNDS + round) * IDS + node;
