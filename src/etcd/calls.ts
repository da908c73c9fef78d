/** What answers the calls of etcd's API, whoever brings them: requests and answers are objects. */
import type { CallContext, Streaming, Unary } from "../grpc/calls";
import type { Draft, Message } from "./protocol/messages";
import type { METHODS, MethodPath } from "./protocol/methods";

export {
  type CallContext,
  GrpcError as EtcdError,
  STATUS,
  type Streaming,
  type Unary,
} from "../grpc/calls";

/** etcd's own limit: 5 s and two election timeouts. Units: ms. */
const CALL_MS_MAX = 7_000;

/** How long a call may still take. */
export const timeLeftMs = ({ deadlineMs }: Pick<CallContext, "deadlineMs">): number =>
  deadlineMs === null
    ? CALL_MS_MAX
    : Math.max(1, Math.min(CALL_MS_MAX, deadlineMs - performance.now()));

type Methods = typeof METHODS;
type CallOf<M extends MethodPath> = Methods[M]["kind"] extends "unary"
  ? Unary<Message<Methods[M]["request"]>, Draft<Methods[M]["answer"]>>
  : Streaming<Message<Methods[M]["request"]>, Draft<Methods[M]["answer"]>>;

/** What answers each call. One that is missing is answered with UNIMPLEMENTED. */
export type Calls = { readonly [M in MethodPath]?: CallOf<M> };
