/** etcd's API as a gRPC service. */
import type { Admit } from "../grpc/calls";
import { STATUS } from "../grpc/calls";
import { type AcceptCall, serveGrpc } from "../grpc/grpc";
import { CallMetrics } from "./call-metrics";
import type { Calls } from "./calls";
import { etcdError } from "./errors";
import { protobuf } from "./protocol/binary";
import { METHODS, type MethodPath } from "./protocol/methods";

/** `admit` authenticates a call before its messages are decoded. */
export const etcdGrpc = (
  calls: Calls,
  admit: Admit = () => null,
  metrics = new CallMetrics(),
): AcceptCall =>
  serveGrpc({
    protobuf,
    methods: METHODS,
    calls,
    admit: (path, headers) => metrics.countRefusal(path as MethodPath, admit(path, headers)),
    traffic: metrics.traffic,
    stopped: { code: STATUS.UNAVAILABLE, message: "etcdserver: server stopped" },
    tooManyMessages: etcdError("tooManyOperations"),
  });
