import { trustedDisk } from "../../../src/machines/raft/context";
import { MEMBERS_ONLY } from "../check-names";
import type { Mutant } from "./mutant";
import { stableTerms } from "./stable-terms";

export const removedHeard: Mutant = {
  id: "removed-node-accepted",
  bug: "A removed server is still accepted and disrupts the cluster.",
  source: "logcabin/logcabin#56, hashicorp/raft#524",
  caughtBy: [MEMBERS_ONLY],
  guards: {
    isUntrusted: ({ context, event }) => {
      if (event.type !== "received" || event.from === context.id) return event.type === "received";
      const trusted = trustedDisk(context, event.from);
      if (trusted !== null && trusted !== event.diskId) return true;
      return event.incarnation < (context.peers.get(event.from)?.incarnation ?? 0);
    },
  },
  ports: (countCall) => ({
    wrapTransport: (transport) => ({
      ...transport,
      disconnect: () => {},
      start: (handlers) =>
        transport.start({
          ...handlers,
          validateHello(hello) {
            const refusal = handlers.validateHello(hello);
            if (refusal?.code !== "removed") return refusal;
            countCall();
            return null;
          },
        }),
    }),
  }),
  // It is cut off while it is removed.
  script: {
    seedsMax: 3,
    play(stage) {
      const { kit } = stage;
      const leader = kit.leader();
      kit.run(1000);
      const [gone] = kit.others(leader);
      if (gone === undefined) throw new Error("three nodes");
      kit.isolate(gone);
      kit.removeMember(gone, { on: leader }).wait();
      kit.run(1000);
      kit.heal();
      stableTerms(stage, 3000);
    },
  },
};
