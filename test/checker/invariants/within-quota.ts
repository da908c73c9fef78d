import { inspect } from "../../support/inspect";
import type { Invariant } from "./invariant";

/** Q1: while a leader has a quota, its keys and leases stay within it. */
export const withinQuota: Invariant = {
  name: "Q1 within the quota",
  watch: (_, violate) => ({
    onApplied({ id, running }) {
      if (running === null || inspect(running).host.role !== "Leader") return;
      const quota = inspect(running).quota.status();
      if (!quota) return;
      const { dataBytes, resultBytes } = running.projection.memoryUsage;
      if (dataBytes - resultBytes <= quota.quotaBytes) return;
      violate(`node ${id} holds ${dataBytes - resultBytes} bytes of ${quota.quotaBytes}`);
    },
  }),
};
