import { textToKey } from "../../../src/model/key";
import { spanOfPrefix } from "../../../src/model/txn";
import { type ActionKind, drawTarget, type Target } from "../scenario";
import type { WatcherOptions } from "../workloads/watchers";

interface Params {
  readonly node: Target;
  readonly via?: NonNullable<WatcherOptions["via"]>;
  readonly names: readonly { readonly name: string; readonly isPrefix: boolean }[];
  /** Of the revisions that are kept: 0 for the oldest, more than 1 for the future. */
  readonly part: number | null;
  readonly wantsPrevious: boolean;
  readonly room: number;
  readonly restMs: number;
  readonly abortChance?: number;
}

/** Never reached. Units: messages. */
const LARGE_BUFFER = 1_000_000;

/** A client watches some keys until the end of the run. */
export const watch: ActionKind<Params> = {
  name: "watch",
  group: "coordination",
  draw(random, plan) {
    const isSlow = random.chance(0.3);
    const drawName = () =>
      random.chance(0.6)
        ? { name: random.pick(["", "key-", "own", "leased"]), isPrefix: true }
        : { name: random.pick(plan.setup.keys), isPrefix: false };
    return {
      node: drawTarget(random, plan),
      via: isSlow ? "node" : random.pick(["rest", "rest", "mirror", "etcd", "etcd"] as const),
      names: Array.from({ length: random.pick([1, 1, 2]) }, drawName),
      part: random.pick([null, null, 0, random.next(), 1.1]),
      wantsPrevious: random.chance(0.5),
      room: isSlow ? random.whole(1, 5) : LARGE_BUFFER,
      restMs: random.pick([1, 50, 1000, 4000]),
      abortChance: random.fork("aborts").pick([0, 0.02, 0.2]),
    };
  },
  perform(run, { names, node, part, ...options }) {
    const spans = names.map(({ isPrefix, name }) => {
      const key = textToKey(name);
      return isPrefix ? spanOfPrefix(key) : { key, end: null };
    });
    const from = part === null ? null : run.past.revisionAt(part);
    run.watchers.add(run.target(node), { spans, from, ...options });
  },
};
