/** Logs what recovery found in the data directory at startup. */
import type { Logger } from "../actors/logger";
import type { Identity, Recovered } from "../store/ports";

export function tellStart(logger: Logger, identity: Identity, recovered: Recovered): void {
  const {
    commitIndex,
    damagedSnapshots,
    discarded,
    entries,
    forgottenUpTo,
    hardState,
    snapshot,
    trimmed,
  } = recovered;
  if (discarded !== null) {
    logger("warn", "state and log are discarded, to be replaced by those of the others", {
      because: discarded,
    });
  }
  for (const damage of damagedSnapshots) logger("warn", damage);
  if (trimmed !== null) logger("warn", trimmed);
  if (forgottenUpTo !== null) {
    const message = "the log ends before what was acknowledged: no vote until it has caught up";
    logger("warn", message, { upTo: forgottenUpTo });
  }
  logger("info", "starting", {
    cluster: identity.clusterId,
    start: identity.incarnation,
    term: hardState.term,
    snapshot: snapshot?.info.lastIndex ?? 0,
    entries: entries.length,
    committed: commitIndex,
  });
}
