import { textToKey } from "../../../src/model/key";
import { endpointOf } from "../../../src/simulation/clients/client-network";
import type { ActionKind } from "../scenario";
import { ADMIN_TOKEN } from "../workloads/programs";
import { flipValue } from "./corrupt-memory";

interface Params {
  readonly downMs: number;
}

/** A bit flips in a leader's value, and a follower forwards a transaction that compares it. */
export const corruptCompared: ActionKind<Params> = {
  name: "corruptCompared",
  group: "damage",
  draw: (random) => ({ downMs: random.whole(4000, 6000) }),
  perform(run, { downMs }, id) {
    const { cluster, programs } = run;
    const follower = cluster.nodes.find((node) => node.running && node !== cluster.leader());
    if (follower === undefined) return;
    const key = `compared-${id}`;
    programs.start("comparer", async (host) => {
      const client = host.createClient({ endpoints: [endpointOf(follower)], token: ADMIN_TOKEN });
      await client.set(key, 1000);
      run.later(0, () => {
        const victim = run.target("leader");
        if (flipValue(run, victim, textToKey(key), 0)) run.later(downMs, () => victim.boot());
      });
      await client.txn({
        if: [{ key, value: 1000 }],
        then: [{ set: `${key}-equal`, value: 1 }],
        else: [{ set: `${key}-different`, value: 1 }],
      });
    });
  },
};
