/** Bugs in the order of one client's calls. */
import { BatchStream } from "../../../src/client/batching/batch-stream";
import type { Call } from "../../../src/client/http/call";
import { KeyCalls } from "../../../src/client/keys/key-calls";
import { Order, type Turn } from "../../../src/client/order/order";
import { overloaded } from "../../../src/model/errors";
import { LEVEL_MAX } from "../../../src/model/levels";
import { summarize } from "../../../src/model/txn-summary";
import { CommandApplier } from "../../../src/store/kv/command-applier";
import { inspect } from "../../support/inspect";
import { CALL_ORDER } from "../check-names";
import { type Mutant, replace } from "./mutant";
import type { Script, Stage } from "./script";

/** Also returns the leader's write queue and its original `propose`, for a script to replace. */
function leaderAtHighestLevel(kit: Stage["kit"]) {
  kit.until(() => kit.nodes.every(({ running }) => running?.projection.level === LEVEL_MAX));
  const leader = kit.leader();
  const proposals = inspect(leader)?.proposals;
  if (proposals === undefined) throw new Error("the leader is down");
  return { leader, proposals, propose: proposals.propose.bind(proposals) };
}

/** The leader refuses every third write as overloaded, so its retry follows the later lines. */
const refusingSome: Script = {
  seedsMax: 4,
  play({ kit, run }) {
    const { leader, proposals, propose } = leaderAtHighestLevel(kit);
    let count = 0;
    proposals.propose = (command, context, settle) => {
      if (++count % 3 === 0) settle(overloaded("no write slot is free", "not_applied"));
      else propose(command, context, settle);
    };
    run.orderedCallers.start(leader, 500, 3000);
    run.cluster.run(6000);
  },
};

/** No node is reachable at first, so the calls are retried. */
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

/** The results of reads between writes are lost, and their sessions expire before the retry. */
const losingReads: Script = {
  setup: { isCramped: true },
  seedsMax: 8,
  play({ kit, run }) {
    const { leader, proposals, propose } = leaderAtHighestLevel(kit);
    proposals.propose = (command, context, settle) => {
      const isRead = command.op === "txn" && summarize(command).isReadOnly;
      propose(command, context, isRead ? () => {} : settle);
    };
    for (let count = 0; count < 4; count++) run.orderedCallers.start(leader, 100, 3000);
    for (let count = 0; count < 30; count++) {
      kit.set("other", `${count}`);
      run.cluster.run(200);
    }
  },
};

/** Some of these programs have a stream, on which the node declines their later gets. */
const declining: Script = {
  seedsMax: 8,
  play({ kit, run }) {
    const { leader } = leaderAtHighestLevel(kit);
    for (let count = 0; count < 12; count++) run.orderedCallers.start(leader, 200, 3000);
    run.cluster.run(4000);
  },
};

export const callOrderMutants: readonly Mutant[] = [
  {
    id: "writes-rely-on-batch-order",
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
    script: refusingSome,
  },
  {
    id: "write-overtakes-read",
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
  {
    id: "expired-read-repeated",
    bug: "After its session has expired, the retry of a read between two writes reads again.",
    source: "ours",
    caughtBy: [CALL_ORDER],
    patches: (countCall) => [
      replace<CommandApplier["findEarlierResult"]>(
        CommandApplier.prototype,
        "findEarlierResult",
        (findEarlierResult) =>
          function (this: CommandApplier, command, account) {
            countCall();
            const earlier = findEarlierResult.call(this, command, account);
            return earlier === "expired" ? "refused" : earlier;
          },
      ),
    ],
    script: losingReads,
  },
  {
    id: "declined-get-loses-turn",
    bug: "A get that the stream declines gives up its turn, so its repeat sees a later write.",
    source: "ours",
    caughtBy: [CALL_ORDER],
    patches: (countCall) => {
      const reads: Turn[] = [];
      return [
        replace<Order["enter"]>(
          Order.prototype,
          "enter",
          (enter) =>
            function (this: Order, accesses, options) {
              const turn = enter.call(this, accesses, options);
              if (!turn.isWrite) reads.push(turn);
              return turn;
            },
        ),
        replace<BatchStream["onDeclined"]>(
          BatchStream.prototype,
          "onDeclined",
          (onDeclined) =>
            function (this: BatchStream, sent, position) {
              countCall();
              const { runtime } = Reflect.get(this, "attempts");
              for (const turn of reads.filter(({ order }) => order.calls.runtime === runtime)) {
                turn.blocks = () => false;
                turn.order.wake(turn);
              }
              onDeclined.call(this, sent, position);
            },
        ),
      ];
    },
    script: declining,
  },
];
