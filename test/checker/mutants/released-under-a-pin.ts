import { KvProjection } from "../../../src/store/kv/kv-projection";
import type { StateView } from "../../../src/store/kv/state-view";
import { NO_UNEXPECTED_STOP, SNAPSHOT_MATCHES_LOG } from "../check-names";
import type { Mutant } from "./mutant";

export const releasedUnderAPin: Mutant = {
  id: "released-under-a-pin",
  bug: "Compacted history is released while a snapshot of it is still being written.",
  source: "ours: a pin keeps history in memory",
  caughtBy: [SNAPSHOT_MATCHES_LOG, NO_UNEXPECTED_STOP],
  stopsWith: "an allocated slot has a chunk",
  firstSeed: 11,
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
