import { HISTORY_LEVEL, LEVEL_MAX } from "../../../src/model/levels";
import { trusted } from "../../../src/simulation/cluster/pending-request";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { MANUAL_UPGRADE_WAITS, UPGRADE_FINISHES } from "../check-names";
import type { Mutant } from "./mutant";

export const manualUpgradeIgnored: Mutant = {
  id: "manual-upgrade-ignored",
  bug: "A leader without --upgrade manual raises the level, although another member has the flag.",
  source: "ours: members can disagree while their flags are changed one by one",
  caughtBy: [MANUAL_UPGRADE_WAITS],
  ports: (countCall) => ({
    wrapTransport: (transport) => ({
      ...transport,
      start: (handlers) =>
        transport.start({
          ...handlers,
          onHandshake(hello) {
            if (hello.upgradesManually) countCall();
            handlers.onHandshake({ ...hello, upgradesManually: false });
          },
        }),
    }),
  }),
  script: {
    setup: { isEarlier: true },
    seedsMax: 1,
    play({ demand, kit, run, write }) {
      const manual = kit.node(3);
      const { limitsOf } = run.cluster.recipe;
      Object.assign(run.cluster.recipe, {
        limitsOf: (node: SimulatedNode) => ({
          ...limitsOf?.(node),
          upgradesManually: node === manual,
        }),
      });
      const levels = () => kit.nodes.map(({ running }) => running?.projection.level ?? 0);
      const finish = () =>
        run.cluster.act(() =>
          kit.others(kit.leader())[0]?.ask(
            () => {},
            (actor, done) => actor.handle.execute({ kind: "finishUpgrade" }, trusted(2000), done),
          ),
        );
      write(kit.leader(), "before the upgrade");
      for (const node of kit.nodes) {
        // It must be refused while an old member remains, for backward compatibility.
        finish();
        kit.run(500);
        run.earlier.upgrade(node);
        kit.kill(node);
        kit.boot(node);
        kit.run(1000);
      }
      for (const node of kit.nodes) {
        kit.transfer(node).wait();
        write(node, `node ${node.id} leads`);
        kit.run(1500);
      }
      kit.kill(manual);
      kit.run(2500);
      kit.boot(manual);
      kit.run(2500);
      demand(MANUAL_UPGRADE_WAITS, () => levels().every((level) => level < HISTORY_LEVEL), 0);
      finish();
      demand(UPGRADE_FINISHES, () => levels().every((level) => level === LEVEL_MAX), 2000);
    },
  },
};
