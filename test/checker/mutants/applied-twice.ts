import { indexPlus } from "../../../src/model/types";
import type { OpenedStore } from "../../../src/store/directory/open-store";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { LOG_ORDER, STATE_MACHINE_SAFETY } from "../check-names";
import type { Mutant } from "./mutant";

/** Reapplies the log entries that the snapshot already contains. */
function applyAgain({ projection, recovered, store }: OpenedStore): boolean {
  const { base, snapshot } = recovered;
  if (snapshot === null || base.index >= snapshot.info.lastIndex) return false;
  const first = indexPlus(base.index, 1);
  const entries = store.read(first, snapshot.info.lastIndex, Number.POSITIVE_INFINITY);
  const twice = new KvProjection(projection.limits);
  twice.replaceState(projection);
  twice.rebase({ ...base, revision: twice.revision });
  for (const entry of entries) twice.apply(entry);
  projection.replaceState(twice);
  return true;
}

export const appliedTwice: Mutant = {
  id: "applied-twice",
  bug: "A crash leaves a snapshot and a log that was not cut yet: their entries are applied twice.",
  source: "RayforceDB/rayforce#420",
  caughtBy: [STATE_MACHINE_SAFETY, LOG_ORDER],
  ports: (countCall) => ({
    wrapOpened(opened) {
      if (applyAgain(opened)) countCall();
      return opened;
    },
  }),
};
