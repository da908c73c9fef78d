import { KvProjection } from "../../../src/store/kv/kv-projection";
import type { StateView } from "../../../src/store/kv/state-view";
import { NO_UNEXPECTED_STOP, SNAPSHOT_MATCHES_LOG } from "../check-names";
import type { Mutant } from "./mutant";
import { onRequest } from "./script";

export const releasedUnderAPin: Mutant = {
  id: "released-under-a-pin",
  bug: "Compacted history is released while a snapshot of it is still being written.",
  source: "ours: a pin keeps history in memory",
  caughtBy: [SNAPSHOT_MATCHES_LOG, NO_UNEXPECTED_STOP],
  stopsWith: "an allocated slot has a chunk",
  script: {
    seedsMax: 1,
    setup: { nodes: 1, isCramped: true, snapshots: { ...onRequest, blockBytes: 64 } },
    play({ kit }) {
      const leader = kit.leader();
      kit.run(2500);
      const write = (key: string, id: number) => kit.set(key, `${id}`.padEnd(200, ".")).wait();
      for (let id = 0; id < 10; id++) write("key", id);
      // Each key takes a slice, so the history is compacted before the snapshot reaches it.
      for (let id = 10; id < 160; id++) write(`key-${id}`, id);
      const snapshot = kit.takeSnapshot(leader);
      for (let id = 160; id < 200; id++) write("key", id);
      snapshot.wait();
    },
  },
  ports: (countCall) => ({
    makeProjection: (limits) =>
      new (class extends KvProjection {
        override openView(): StateView {
          countCall();
          const { versions } = this.state;
          const { pin } = Object.getPrototypeOf(versions);
          versions.pin = (from, to) => {
            const unused = pin.call(versions, from, to);
            unused.release();
            return unused;
          };
          return super.openView();
        }
      })(limits),
  }),
};
