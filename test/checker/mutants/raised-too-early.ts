import { LEVEL_MAX } from "../../../src/model/levels";
import { BACKWARD_COMPATIBILITY } from "../check-names";
import type { Mutant } from "./mutant";
import type { Script } from "./script";

/** The first node that is upgraded becomes the leader. */
const leadingFirst: Script = {
  setup: { isEarlier: true },
  seedsMax: 1,
  play({ kit, run }) {
    const [upgraded] = kit.others(kit.leader());
    if (upgraded === undefined) throw new Error("three nodes");
    run.earlier.upgrade(upgraded);
    kit.kill(upgraded);
    kit.boot(upgraded);
    kit.run(1000);
    kit.transfer(upgraded).wait();
    kit.run(2000);
  },
};

export const raisedTooEarly: Mutant = {
  id: "raised-too-early",
  bug: "A leader sends new commands before every member has been upgraded.",
  source: "ours: release 30e57bf stops on an unknown command",
  caughtBy: [BACKWARD_COMPATIBILITY],
  ports: (countCall) => ({
    wrapTransport: (transport) => ({
      ...transport,
      start: (handlers) =>
        transport.start({
          ...handlers,
          onHandshake(hello) {
            if (hello.levelMax < LEVEL_MAX) countCall();
            handlers.onHandshake({ ...hello, levelMax: LEVEL_MAX });
          },
        }),
    }),
  }),
  script: leadingFirst,
};

export const raisedAboveLevel5: Mutant = {
  ...raisedTooEarly,
  id: "raised-above-level-5",
  bug: "A leader raises the level although a member supports only level 5.",
  source: "ours: release 1af1e7d stops on a higher level",
  script: { ...leadingFirst, setup: { isEarlier: true, earlierLevel: 5 } },
};
