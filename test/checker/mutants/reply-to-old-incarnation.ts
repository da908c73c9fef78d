import { decodePeerMessage, encodePeerMessage } from "../../../src/codec/messages";
import { inspect } from "../../support/inspect";
import { LOG_ORDER } from "../check-names";
import type { Mutant } from "./mutant";

/** Between a write and its end. Units: ms. */
const SLOW_SYNC_MS = 300;

export const replyToEarlierProcess: Mutant = {
  id: "reply-to-old-incarnation",
  bug: "Request IDs restart at 1 after a reboot, so an old response matches a new request.",
  source: "ours: a bug that no other test detected",
  caughtBy: [LOG_ORDER],
  ports: (countCall) => ({
    wrapTransport(transport) {
      const ids: number[] = [];
      return {
        ...transport,
        send(to, message) {
          const decoded = decodePeerMessage(message);
          if (decoded.kind !== "request") return transport.send(to, message);
          const id = ids.push(decoded.id);
          return transport.send(to, encodePeerMessage({ ...decoded, id }));
        },
        start: (handlers) =>
          transport.start({
            ...handlers,
            onMessage(from, message) {
              const decoded = decodePeerMessage(message);
              const id = decoded.kind === "answer" ? ids[decoded.id - 1] : undefined;
              if (decoded.kind !== "answer" || id === undefined) handlers.onMessage(from, message);
              else {
                countCall();
                handlers.onMessage(from, encodePeerMessage({ ...decoded, id }));
              }
            },
          }),
      };
    },
  }),
  // A node forwards a write, restarts, and forwards another before the first commits.
  script: {
    seedsMax: 3,
    play({ kit, run, write }) {
      const leader = kit.leader();
      kit.run(1000);
      const [forwarder] = kit.others(leader);
      if (forwarder === undefined) throw new Error("three nodes");
      const restart = () => {
        kit.kill(forwarder);
        kit.boot(forwarder);
        kit.until(() => inspect(forwarder)?.raft.roleStatus.leaderId === leader.id);
      };
      // It starts with the cluster's level, so a write is the first request of each process.
      kit.takeSnapshot(forwarder).wait();
      restart();
      for (const node of kit.nodes) node.disk.syncDelayMs = () => SLOW_SYNC_MS;
      write(forwarder, "before it died");
      kit.run(SLOW_SYNC_MS / 3);
      restart();
      write(forwarder, "after it came back");
      kit.run(SLOW_SYNC_MS * 5);
      for (const node of kit.nodes) run.useOwnDisk(node);
    },
  },
};
