/** Bugs in the order of one client's calls. */
import type { Call } from "../../../src/client/http/call";
import { KeyCalls } from "../../../src/client/keys/key-calls";
import { Order, type Turn } from "../../../src/client/order/order";
import { CALL_ORDER } from "../workloads/ordered-callers";
import { type Mutant, replace } from "./mutant";
import type { Script } from "./script";

/** No node is reachable at first, so the calls back off for different times. */
const retrying: Script = {
  seedsMax: 4,
  play({ kit, run }) {
    kit.until(() => kit.nodes.every((node) => run.past.isKeptOn(node)));
    for (const node of kit.nodes) kit.kill(node);
    run.orderedCallers.start(run.cluster.first, 500, 3000);
    run.cluster.run(100);
    for (const node of kit.nodes) kit.boot(node);
    run.cluster.run(6000);
  },
};

export const callOrderMutants: readonly Mutant[] = [
  {
    id: "Y1",
    bug: "Writes of one key rely on the order of a batch's lines, which their retries lose.",
    source: "ours",
    caughtBy: [CALL_ORDER],
    patches: (countCall) => [
      replace<(call: Call<unknown>, turn: Turn) => Call<unknown>>(
        KeyCalls.prototype,
        "inChain",
        (inChain) =>
          function (this: KeyCalls, call, turn) {
            countCall();
            turn.previous = null;
            return inChain.call(this, call, turn);
          },
      ),
    ],
    script: retrying,
  },
  {
    id: "Y2",
    bug: "A write does not wait for an earlier read, which then sees it.",
    source: "ours",
    caughtBy: [CALL_ORDER],
    patches: (countCall) => [
      replace<Order["findBlocker"]>(
        Order.prototype,
        "findBlocker",
        (findBlocker) =>
          function (this: Order, turn, chain) {
            countCall();
            const blocker = findBlocker.call(this, turn, chain);
            return blocker?.accesses.some(({ isWrite }) => isWrite) ? blocker : undefined;
          },
      ),
    ],
    script: retrying,
  },
];
