import { textToKey } from "../../../src/model/key";
import type { Key } from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { memoryOf } from "../../store/kv/memory-of";
import { pageOf } from "../../store/kv/pages";
import type { Run } from "../run";
import { type ActionKind, drawTarget, type Target } from "../scenario";

interface Params {
  readonly node: Target;
  /** Which of its keys, from 0 to 1. */
  readonly place: number;
  readonly bit: number;
  readonly downMs: number;
}

/** A bit flips in a value in a node's memory: it must stop, and is started again. */
export const corruptMemory: ActionKind<Params> = {
  name: "corruptMemory",
  group: "fault",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    place: random.next(),
    bit: random.whole(0, 7),
    downMs: random.whole(4000, 6000),
  }),
  perform(run, { node, place, bit, downMs }) {
    const victim = run.target(node);
    if (!victim.running) return;
    const { projection } = victim.running;
    const all = { prefix: textToKey(""), after: null, limit: 1000, bytesMax: 1e9 };
    const { items } = pageOf(projection, all);
    const key = items[Math.floor(place * items.length)]?.key;
    if (key !== undefined && flipValue(run, victim, key, bit))
      run.later(downMs, () => victim.boot());
  },
};

/**
 * Flips a bit in the last byte of a value. Returns false if the node has no such byte, or is
 * already corrupt: a second flip could undo the first.
 */
export function flipValue(run: Run, victim: SimulatedNode, key: Key, bit: number): boolean {
  if (run.wrongCopies.has(victim)) return false;
  const memory = victim.running && memoryOf(victim.running.projection, key);
  if (memory === null || memory.end === memory.start) return false;
  const at = memory.end - 1;
  memory.bytes[at] = (memory.bytes[at] ?? 0) ^ (1 << bit);
  run.wrongCopies.add(victim);
  return true;
}
