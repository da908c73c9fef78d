import { textToKey } from "../../../src/model/key";
import type { ActionKind } from "../scenario";
import { rotNewestSnapshot } from "./rot-snapshot";
import { takeSnapshot } from "./snapshot";

interface Params {
  /** The position in the file, from 0 to 1. */
  readonly place: number;
  readonly bit: number;
}

/** Longer than a leader retains entries for a silent follower. */
export const DECAY_AFTER_MS = 1500;
const STEP_MS = 300;

/** A follower falls behind the leader's log, and a bit flips in the snapshot that it now needs. */
export const decaySnapshot: ActionKind<Params> = {
  name: "decaySnapshot",
  group: "damage",
  draw: (random) => ({ place: random.next(), bit: random.whole(0, 7) }),
  perform(run, flip, id) {
    const { clients, cluster, scenario } = run;
    const laggard = cluster.nodes.find(
      (node) => node !== cluster.leader() && scenario.core.includes(node.host),
    );
    if (laggard === undefined) return;
    laggard.kill();
    for (let ms = 0; ms < DECAY_AFTER_MS - STEP_MS; ms += STEP_MS) {
      run.later(ms, () => {
        const value = { kind: "text", text: `decay-${id}-${ms}` } as const;
        const set = { op: "set", key: textToKey("key"), value, condition: null } as const;
        clients.submit(run.target("leader"), { ...set, idempotencyKey: null }, STEP_MS);
        takeSnapshot(run, run.target("leader"), STEP_MS);
      });
    }
    run.later(DECAY_AFTER_MS, () => {
      rotNewestSnapshot(run, run.target("leader"), flip);
      laggard.boot();
    });
  },
};
