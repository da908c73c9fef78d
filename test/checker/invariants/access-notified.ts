import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import { ACCESS_NOTIFIED } from "../check-names";
import type { Invariant } from "./invariant";

/**
 * Open streams check their rights again only when the node notifies them. It must do so for every
 * change of the accounts, whether that comes from an entry or from a snapshot.
 */
export const accessNotified: Invariant = {
  name: ACCESS_NOTIFIED,
  watch(_, violate) {
    /** For each running node, the index of the accounts at its last notification. */
    const notified = new Map<SimulatedNode, number>();
    return {
      onBooted(node) {
        const { running } = node;
        if (running === null) return;
        const record = () => void notified.set(node, running.projection.access.index);
        record();
        inspect(running).applier.accessListeners.add(record);
      },
      onChanged(node) {
        const index = node.running?.projection.access.index;
        if (index === undefined || index === notified.get(node)) return;
        violate(`node ${node.id} silently has the accounts of entry ${index}`);
      },
    };
  },
};
