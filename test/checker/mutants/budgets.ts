/** Bugs in the fair shares of a node's budgets. */

import { Budget } from "../../../src/actors/admission/budget";
import { OWN_STALL_MS } from "../../../src/actors/admission/memory-queue";
import { OWNER_LEVEL } from "../../../src/model/levels";
import { endpointOf } from "../../../src/simulation/clients/client-network";
import { BUDGET_SHARES } from "../check-names";
import { type Mutant, replace } from "./mutant";
import type { Script } from "./script";

const WATCHES_MAX = 4;

/** Two accounts try to take all watches of a node, one after the other. Each must keep half. */
const competingForWatches: Script = {
  setup: { limits: { watchesMax: WATCHES_MAX } },
  seedsMax: 1,
  play({ kit, run }) {
    kit.until(() => (kit.leader().running?.projection.level ?? 0) >= OWNER_LEVEL);
    const node = kit.leader();
    const rights = { read: ["acl/"], write: [] };
    for (const [holder, expected] of [
      [WATCHES_MAX],
      [WATCHES_MAX / 2, WATCHES_MAX / 2],
    ].entries()) {
      run.cluster.act(() => run.accountHolders.change(node, { holder, rights }));
      kit.run(400);
      for (let count = 0; count <= WATCHES_MAX; count++) {
        run.accountHolders.act(node, { holder, kind: "watch", key: "acl/", other: "" });
        kit.run(50);
      }
      const budgets = node.running?.actor.handle.status.budgets() ?? [];
      const holders = budgets.find(({ name }) => name === "watches")?.holders ?? [];
      const held = holders.map(({ amount }) => amount);
      if (held.join() !== expected.join())
        run.cluster.violate(BUDGET_SHARES, `the accounts hold ${held} watches, not ${expected}`);
    }
  },
};

export const firstCallerKeepsBudget: Mutant = {
  id: "first-caller-keeps-budget",
  bug: "A full budget refuses every caller, so one account's leaked watches block all others.",
  source: "ours: fair shares",
  caughtBy: [BUDGET_SHARES],
  patches: (countCall) => [
    replace<Budget["claim"]>(
      Budget.prototype,
      "claim",
      (claim) =>
        function (this: Budget, holder, amount, abort) {
          countCall();
          const isFull = this.used + amount > this.capacity;
          return isFull ? this.refuse() : claim.call(this, holder, amount, abort);
        },
    ),
  ],
  script: competingForWatches,
};

/** A caller stops reading a batch that fills the budget, and then reads a large value. */
const readingBesideStall: Script = {
  setup: { nodes: 1, limits: { largeBytesMax: 1_000_000 } },
  seedsMax: 1,
  play({ demand, kit, run: { programs } }) {
    kit.until(() => (kit.leader().running?.projection.level ?? 0) >= OWNER_LEVEL);
    const node = kit.leader();
    let isServed = false;
    programs.start("fleet", async (host) => {
      const client = programs.client(host, node);
      await client.set("large", "v".repeat(300_000));
      const send = (path: string, init: { method: string; body?: string }) =>
        host.surroundings.fetch(`${endpointOf(node)}${path}`, { ...init, headers: {} });
      await send("/v1/batch", { method: "POST", body: '{"get":"large"}\n'.repeat(10) });
      isServed = (await send("/v1/kv/large?timeout=60s", { method: "GET" })).ok;
    });
    demand(BUDGET_SHARES, () => isServed, 2 * OWN_STALL_MS);
  },
};

export const ownStallsKeepBudget: Mutant = {
  id: "own-stalls-keep-budget",
  bug: "A stalled response never gives way to its own account, so frozen instances block a fleet.",
  source: "Balsa 0.8.0",
  caughtBy: [BUDGET_SHARES],
  patches: (countCall) => [
    replace<Budget["makeSpaceFor"]>(
      Budget.prototype,
      "makeSpaceFor",
      (makeSpaceFor) =>
        function (this: Budget, holder) {
          countCall();
          return makeSpaceFor.call(this, holder);
        },
    ),
  ],
  script: readingBesideStall,
};
