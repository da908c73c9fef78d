import { FatalError, StartupError } from "../../../src/model/errors";
import type { Invariant } from "./invariant";

/** I19: a node stops only with a typed error, and only after an injected fault. */
export const typedStopReason: Invariant = {
  name: "I19 typed stop reason",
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
