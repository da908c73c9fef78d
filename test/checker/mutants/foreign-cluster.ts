import { unknownPeer } from "../actions/unknown-peer";
import { UNKNOWN_PEERS_REJECTED } from "../check-names";
import type { Mutant } from "./mutant";

export const foreignCluster: Mutant = {
  id: "foreign-cluster",
  bug: "Nodes of a foreign cluster are let in.",
  source: "cockroachdb/cockroach#37907, moby/swarmkit#1148",
  caughtBy: [UNKNOWN_PEERS_REJECTED],
  ports: (countCall) => ({
    wrapTransport: (transport) => ({
      ...transport,
      start: (handlers) =>
        transport.start({
          ...handlers,
          validateHello(hello) {
            const refusal = handlers.validateHello(hello);
            if (refusal?.code !== "foreign_cluster") return refusal;
            countCall();
            return null;
          },
        }),
    }),
  }),
  script: {
    seedsMax: 1,
    play({ kit, run }) {
      const { id } = kit.leader();
      kit.run(1000);
      run.cluster.act(() => unknownPeer.perform(run, { node: id, who: "ofAnotherCluster" }, 0));
    },
  },
};
