import { FatalError, StartupError } from "../../../src/model/errors";
import { NO_UNEXPECTED_STOP } from "../check-names";
import type { Invariant } from "./invariant";

/** A node stops only with an error that an injected fault explains. */
export const noUnexpectedStop: Invariant = {
  name: NO_UNEXPECTED_STOP,
  watch: ({ exemptions }, violate) => ({
    onEnded(node, end) {
      if (end.kind !== "stopped") return;
      const { reason } = end;
      const isTyped = reason instanceof StartupError || reason instanceof FatalError;
      if (isTyped && exemptions.mayStop(node, reason.code)) return;
      const detail = reason instanceof Error ? (reason.stack ?? reason.message) : String(reason);
      violate(
        `node ${node.id} stops unexpectedly${isTyped ? ` with ${reason.code}` : ""}: ${detail}`,
      );
    },
  }),
};
