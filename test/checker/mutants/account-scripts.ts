/** The first steps of scripts with accounts. */
import { HISTORY_LEVEL } from "../../../src/model/levels";
import type { RightsChangeOptions } from "../workloads/account-holders";
import type { Stage } from "./script";

export const ALL = { read: ["acl/"], write: ["acl/"] };

/** The administrator gives a client these rights to keys; null for none at all. */
export function allow({ kit, run }: Stage, rights: RightsChangeOptions["rights"]): void {
  kit.until(() => (kit.leader().running?.projection.level ?? 0) >= HISTORY_LEVEL);
  run.cluster.act(() => run.accountHolders.change(kit.leader(), { holder: 0, rights }));
  kit.run(400);
}
