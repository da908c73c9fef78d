/** etcd's API as a gRPC service. */

import { Turns } from "../../base/turns";
import { DEFAULT_REQUEST_LIMITS, type RequestLimits } from "../../model/request-limits";
import type { Admit, MessageMemory } from "../grpc/calls";
import { STATUS } from "../grpc/calls";
import { type AcceptCall, serveGrpc } from "../grpc/grpc";
import { DEFAULT_MESSAGE_LIMITS, type MessageLimits } from "../grpc/grpc-service";
import { CallMetrics } from "./call-metrics";
import type { Calls } from "./calls";
import { etcdError } from "./errors";
import { limitGrowth } from "./message-limits";
import { protobuf } from "./protocol/binary";
import { METHODS, type MethodPath } from "./protocol/methods";

const BLOCKING_METHODS: ReadonlySet<string> = new Set<MethodPath>([
  "/v3lockpb.Lock/Lock",
  "/v3electionpb.Election/Campaign",
]);

/** `admit` authenticates a call before its messages are decoded. */
export const etcdGrpc = (
  calls: Calls,
  admit: Admit = () => null,
  metrics = new CallMetrics(),
  limits = DEFAULT_REQUEST_LIMITS,
  memory?: MessageMemory,
  turns = new Turns(setImmediate),
): AcceptCall =>
  serveGrpc({
    protobuf,
    methods: METHODS,
    calls,
    blockingMethods: BLOCKING_METHODS,
    admit: (path, headers) => metrics.countRefusal(path as MethodPath, admit(path, headers)),
    memory,
    turns,
    streamTurns: new Turns(setImmediate),
    traffic: metrics.traffic,
    stopped: { code: STATUS.UNAVAILABLE, message: "etcdserver: server stopped" },
    limits: grpcLimits(limits),
    tooManyMessages: etcdError("tooManyOperations"),
  });

/** Each further operation allows a comparison, and an operation in both branches. */
function grpcLimits(limits: RequestLimits): MessageLimits {
  const { bytes, operations } = limitGrowth(limits);
  return {
    messageBytesMax: DEFAULT_MESSAGE_LIMITS.messageBytesMax + bytes + 128 * operations,
    nestedMessagesMax: DEFAULT_MESSAGE_LIMITS.nestedMessagesMax + 5 * operations,
  };
}
