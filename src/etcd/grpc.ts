/** etcd's API as a gRPC service. */
import type { Admit } from "../grpc/calls";
import { STATUS } from "../grpc/calls";
import { type AcceptCall, serveGrpc } from "../grpc/grpc";
import type { Calls } from "./calls";
import { etcdError } from "./errors";
import { protobuf } from "./protocol/binary";
import { METHODS } from "./protocol/methods";

/** `admit` authenticates a call before its messages are decoded. */
export const etcdGrpc = (calls: Calls, admit: Admit = () => null): AcceptCall =>
  serveGrpc({
    protobuf,
    methods: METHODS,
    calls,
    admit,
    stopped: { code: STATUS.UNAVAILABLE, message: "etcdserver: server stopped" },
    tooManyMessages: etcdError("tooManyOperations"),
  });
