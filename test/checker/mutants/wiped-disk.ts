import type { TransportHandlers } from "../../../src/actors/links/transport";
import type { Hello } from "../../../src/model/messages";
import { diskId } from "../../../src/model/types";
import { MEMBERS_ONLY } from "../check-names";
import type { Mutant } from "./mutant";

export const wipedDisk: Mutant = {
  id: "wiped-disk",
  bug: "A wiped node votes under its old ID, without its earlier votes and entries.",
  source: "databendlabs/openraft#2002, restatedev/restate#2415",
  caughtBy: [MEMBERS_ONLY],
  // Every disk passes for the first one of its node.
  ports: (countCall) => {
    const original = (hello: Hello): Hello => {
      countCall();
      return { ...hello, diskId: diskId(hello.diskId.replace(/\d+$/, "1")) };
    };
    return {
      wrapTransport: (transport) => ({
        ...transport,
        start: (handlers) => transport.start(seeing(handlers, original)),
      }),
    };
  },
  // A write is on two of three; one of them is wiped, the other dies.
  script: {
    seedsMax: 5,
    play({ kit, run }) {
      const leader = kit.leader();
      kit.run(1000);
      const [victim, absent] = kit.others(leader);
      if (victim === undefined || absent === undefined) throw new Error("three nodes");
      kit.isolate(absent);
      kit.set("key", "kept").wait();
      run.allowForgetting(victim, "anything");
      kit.wipe(victim);
      kit.losePower(leader);
      kit.heal();
      kit.boot(victim);
      kit.run(3000);
    },
  },
};

const seeing = (
  handlers: TransportHandlers,
  original: (hello: Hello) => Hello,
): TransportHandlers => ({
  ...handlers,
  validateHello: (hello) => handlers.validateHello(original(hello)),
  onHandshake: (hello) => handlers.onHandshake(original(hello)),
  onMessage: (from, message) => handlers.onMessage(original(from), message),
});
