/** The handler for every kind of request. A kind without one does not compile. */
import type { RequestKind, RequestOf } from "../../model/request";
import type { Caller, Handlers } from "../caller";
import { accountHandlers } from "./accounts";
import { keyHandlers } from "./keys";
import { leaseHandlers } from "./leases";
import { lockHandlers } from "./locks";
import { memberHandlers } from "./members";

const forward = <Kind extends RequestKind>(
  caller: Caller,
  request: RequestOf<Kind>,
  timeoutMs: number,
) => caller.execute<Kind>(request, timeoutMs);

export const HANDLERS: Handlers = {
  ...keyHandlers,
  ...leaseHandlers,
  ...lockHandlers,
  ...memberHandlers,
  ...accountHandlers,
  range: forward<"range">,
  history: forward<"history">,
  catchUp: forward<"catchUp">,
  clusterStatus: forward<"clusterStatus">,
  members: forward<"members">,
  awaitMember: forward<"awaitMember">,
  snapshot: forward<"snapshot">,
  backup: forward<"backup">,
  log: forward<"log">,
  hash: forward<"hash">,
  inspect: async () => null,
};
