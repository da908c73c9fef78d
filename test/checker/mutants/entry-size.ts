/** A bug in the check of an entry's encoded size. */
import { LeaderRequests } from "../../../src/actors/requests/leader-requests";
import { Proposals } from "../../../src/actors/writes/proposals";
import { textToKey } from "../../../src/model/key";
import { LEVEL_MAX } from "../../../src/model/levels";
import { trusted } from "../../../src/simulation/cluster/pending-request";
import { toCommand } from "../../../src/simulation/cluster/write-call";
import { inspect } from "../../support/inspect";
import { FITS_FRAME, REQUEST_LIMITS } from "../check-names";
import { SCALED_CEILINGS } from "../draw-limits";
import { type Mutant, replace } from "./mutant";
import type { Script } from "./script";

/** A command that fits no frame passes the front ends. It must be refused and block nothing. */
const oversizedCommand: Script = {
  setup: { requestLimits: SCALED_CEILINGS },
  seedsMax: 1,
  play({ demand, kit, run: { cluster } }) {
    kit.until(() => kit.leader().running?.projection.level === LEVEL_MAX);
    const text = "x".repeat(cluster.recipe.linkLimits?.frameBytesMax ?? 0);
    const write = { op: "set", key: textToKey("key"), value: { kind: "text", text } } as const;
    const command = toCommand({ ...write, condition: null, idempotencyKey: null });
    let code: unknown;
    cluster.act(() =>
      kit.leader().ask(
        (result) => ({ code } = result as { code?: string }),
        (actor, done) => inspect(actor).proposals.propose(command, trusted(2000), done),
      ),
    );
    demand(REQUEST_LIMITS, () => code === "too_large", 500);
    const next = kit.set("key", "next");
    demand(REQUEST_LIMITS, () => next.isAnswered && !next.error, 500);
  },
};

export const oversizedEntryAppended: Mutant = {
  id: "oversized-entry-appended",
  bug: "A leader appends a command without checking its encoded size, and cannot replicate it.",
  source: "ours: one entry that fitted no frame stopped all writes",
  caughtBy: [FITS_FRAME],
  patches: (countCall) => [
    replace<Proposals["submit"]>(
      Proposals.prototype,
      "submit",
      () =>
        function (this: Proposals, proposal) {
          countCall();
          LeaderRequests.prototype.submit.call(this, proposal);
        },
    ),
  ],
  script: oversizedCommand,
};
