import { textToKey } from "../../../src/model/key";
import { memoryOf } from "../../store/kv/memory-of";
import { pageOf } from "../../store/kv/pages";
import { type ActionKind, drawTarget, type Target } from "../scenario";

interface Params {
  readonly node: Target;
  /** Which of its keys, from 0 to 1. */
  readonly place: number;
  readonly bit: number;
  readonly downMs: number;
}

/** Long enough that a compared value differs from it before the last byte. */
const LENGTH_MIN = 4;
/**
 * A counter or a job's state. A flip in one would change the result of an increment or a move,
 * and the checks do not model that: followers pass on their leader's results.
 */
const DECISIVE_VALUE = /^(-?\d+|\{"attempts":\d+\})$/;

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
    const memory = key === undefined ? null : memoryOf(projection, key);
    if (memory === null || memory.end - memory.start < LENGTH_MIN) return;
    const value = new TextDecoder().decode(memory.bytes.subarray(memory.start, memory.end));
    if (DECISIVE_VALUE.test(value)) return;
    const at = memory.end - 1;
    memory.bytes[at] = (memory.bytes[at] ?? 0) ^ (1 << bit);
    run.allowStop(victim);
    run.wrongCopies.add(victim);
    run.later(downMs, () => victim.boot());
  },
};
