import type { NodeHandle } from "../../../actors/node-handle";
import { asNotApplied, RequestError } from "../../../model/errors";
import { type Requester, THIS_NODE } from "../../../model/shares";
import { NO_ACCOUNT } from "../../../model/types";

/** How long to wait for pending account changes before denying a request. */
const CATCH_UP_MS = 1000;

export const catchUpTimeoutMs = (node: NodeHandle): number =>
  node.status.readTimeoutMs(CATCH_UP_MS);

/**
 * Waits until this node has applied every account change that was committed before the call.
 * Resolves to null, or to the error that prevented it.
 */
export const catchUp = (
  node: NodeHandle,
  timeoutMs = catchUpTimeoutMs(node),
  requester: Requester = THIS_NODE,
): Promise<RequestError | null> =>
  new Promise((resolve) =>
    node.execute({ kind: "catchUp" }, { account: NO_ACCOUNT, requester, timeoutMs }, (result) =>
      resolve(result instanceof RequestError ? asNotApplied(result) : null),
    ),
  );
