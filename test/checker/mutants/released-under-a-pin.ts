import { KvProjection } from "../../../src/store/kv/kv-projection";
import type { StateView } from "../../../src/store/kv/state-view";
import type { Mutant } from "./mutant";

export const releasedUnderAPin: Mutant = {
  id: "H3",
  bug: "Compacted history is released while a snapshot of it is still being written.",
  source: "ours: a pin keeps history in memory",
  caughtBy: ["I13", "I19"],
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
