import { inspect } from "../../support/inspect";
import { WITHIN_QUOTA } from "../check-names";
import type { Invariant } from "./invariant";

/** While a leader has a quota, its keys and leases stay within it. */
export const withinQuota: Invariant = {
  name: WITHIN_QUOTA,
  watch: (_, violate) => ({
    onApplied({ id, running }) {
      if (running === null || inspect(running).raft.role !== "Leader") return;
      const quota = inspect(running).quota.status();
      if (!quota) return;
      const { dataBytes, resultBytes } = running.projection.memoryUsage;
      if (dataBytes - resultBytes <= quota.quotaBytes) return;
      violate(`node ${id} holds ${dataBytes - resultBytes} bytes of ${quota.quotaBytes}`);
    },
  }),
};
