import { isAwaited } from "../../../src/machines/raft/snapshots";
import { inspect } from "../../support/inspect";
import { PROGRESS } from "../check-names";
import { checkLiveness } from "../liveness/liveness";
import { leaveBehind } from "./lagging";
import type { Mutant } from "./mutant";

/** Longer than any election timeout. Units: ms. */
const SLOW_SYNC_MS = 1000;

export const installLostInCampaign: Mutant = {
  id: "install-lost-in-campaign",
  bug: "A node that campaigns while a snapshot comes in never installs it.",
  source: "canonical/raft@4fbd3c0",
  caughtBy: [PROGRESS],
  guards: {
    isAwaited: ({ context, event }) =>
      event.type === "snapshot.loaded" &&
      context.election === null &&
      isAwaited(context, event.snapshot),
  },
  // The node loses its leader after receiving the whole snapshot, but before syncing it.
  script: {
    seedsMax: 1,
    play({ kit, run }) {
      const { laggard } = leaveBehind(kit);
      laggard.disk.syncDelayMs = () => SLOW_SYNC_MS;
      kit.heal();
      kit.until(() => inspect(laggard)?.context.receiving !== null);
      kit.isolate(laggard);
      kit.run(SLOW_SYNC_MS * 2);
      checkLiveness(run);
    },
  },
};
