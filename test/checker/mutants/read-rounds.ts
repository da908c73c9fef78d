/** A script for read rounds that go only to the fastest majority. */

import { inspect } from "../../support/inspect";
import { PROMPT_READS } from "../check-names";
import type { Script } from "./script";

/** The follower that confirmed the last round stalls. A read must not wait for a heartbeat. */
export const stalledFastestPeer: Script = {
  setup: { timing: { electionTimeoutMs: 500, heartbeatIntervalMs: 100 } },
  seedsMax: 1,
  play({ demand, kit }) {
    const leader = kit.leader();
    kit.run(1000);
    for (let reads = 0; reads < 4; reads++) {
      const [fastest] = inspect(leader)?.context.leadership?.fastestPeers ?? [];
      if (fastest === undefined) throw new Error("no peer has confirmed a round");
      kit.pause(fastest);
      const read = kit.get("key", { on: leader });
      demand(PROMPT_READS, () => read.isAnswered && !read.error, 15);
      kit.resume(fastest);
      kit.run(10);
    }
  },
};
