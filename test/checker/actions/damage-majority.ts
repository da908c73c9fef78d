import { majority } from "../../../src/machines/raft/context";
import { type ActionKind, hostCount } from "../scenario";
import { cutTail } from "./cut-tail";
import { rot } from "./rot";
import { rotNewest } from "./rot-newest";
import { rotSnapshot } from "./rot-snapshot";

/** Damage that a node detects without its peers. */
const KINDS: readonly ActionKind[] = [cutTail, rot, rotNewest, rotSnapshot];

interface Params {
  readonly hits: readonly {
    readonly kind: string;
    readonly afterMs: number;
    readonly params: object;
  }[];
}

/** Most or all disks are damaged. The cluster may stop, but must not return a wrong result. */
export const damageMajority: ActionKind<Params> = {
  name: "damageMajority",
  group: "damage",
  draw(random, plan) {
    const hosts = hostCount(plan.setup);
    const nodes = random.shuffled(Array.from({ length: hosts }, (_, position) => position + 1));
    const hits = nodes.slice(0, random.whole(majority(hosts), hosts)).map((node) => {
      const { draw, name } = random.pick(KINDS);
      return { kind: name, afterMs: random.whole(0, 500), params: { ...draw(random, plan), node } };
    });
    return { hits };
  },
  perform(run, { hits }, id) {
    run.mayDamageMajority = true;
    for (const { afterMs, kind, params } of hits) {
      run.later(afterMs, () => KINDS.find(({ name }) => name === kind)?.perform(run, params, id));
    }
  },
};
