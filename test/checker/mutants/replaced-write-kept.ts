import { Proposals } from "../../../src/actors/writes/proposals";
import { inspect } from "../../support/inspect";
import { EMPTY_AT_REST } from "../check-names";
import { type Mutant, replace } from "./mutant";

export const replacedWriteKept: Mutant = {
  id: "replaced-write-kept",
  bug: "A write that a new leader's first entry replaces stays pending, and can block later ones.",
  source: "Balsa 0.7.0",
  caughtBy: [EMPTY_AT_REST],
  patches: (countCall) => [
    replace<Proposals["onEntryApplied"]>(
      Proposals.prototype,
      "onEntryApplied",
      (onEntryApplied) =>
        function (this: Proposals, entry, result) {
          countCall();
          if (result !== null) onEntryApplied.call(this, entry, result);
        },
    ),
  ],
  // An isolated leader steps down by itself. A frozen one learns of term and commit at once.
  script: {
    seedsMax: 10,
    play({ kit, read, run, write }) {
      const old = kit.leader();
      write(old, "first");
      kit.run(500);
      kit.isolate(old);
      write(old, "replaced");
      read(old);
      kit.run(10);
      kit.pause(old);
      kit.leader({ except: [old] });
      kit.run(50);
      kit.heal();
      kit.run(60);
      kit.resume(old);
      kit.run(3000);
      for (const node of kit.nodes) {
        const budgets = node.running?.actor.handle.status.budgets() ?? [];
        const held: string[] = budgets.filter(({ used }) => used > 0).map(({ name }) => name);
        if (inspect(node)?.proposals.appendedCount) held.push("appended writes");
        if (held.length > 0) run.cluster.violate(EMPTY_AT_REST, `node ${node.id} holds ${held}`);
      }
    },
  },
};
