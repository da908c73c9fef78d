import { FatalError, StartupError } from "../../../src/model/errors";
import { NO_UNEXPECTED_STOP } from "../check-names";
import type { Invariant } from "./invariant";

/** A node stops only with a typed error, and only after an injected fault. */
export const noUnexpectedStop: Invariant = {
  name: NO_UNEXPECTED_STOP,
  watch: ({ mayStop }, violate) => ({
    onEnded(node, end) {
      if (end.kind !== "stopped") return;
      const { reason } = end;
      const isTyped = reason instanceof StartupError || reason instanceof FatalError;
      const isMachine = reason instanceof FatalError && reason.code === "machine_failed";
      if (isTyped && !isMachine && mayStop(node, reason.code)) return;
      const detail = reason instanceof Error ? (reason.stack ?? reason.message) : String(reason);
      violate(`node ${node.id} stops unexpectedly: ${detail}`);
    },
  }),
};
