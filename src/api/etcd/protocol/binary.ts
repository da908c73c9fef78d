/** etcd's messages in protobuf's binary encoding. */
import { Protobuf } from "../../grpc/protobuf";
import type { Draft, Message, MessageName } from "./messages";
import { ENUMS, MESSAGES } from "./tables";

export const protobuf = new Protobuf(MESSAGES, ENUMS);

/** `Protobuf.decode` with the type of the message. */
export const decode = <N extends MessageName>(name: N, bytes: Uint8Array, nestedMax?: number) =>
  protobuf.decode(name, bytes, nestedMax) as Message<N>;

/** `Protobuf.encode` with the type of the message. */
export const encode = <N extends MessageName>(name: N, message: Draft<N>, reservedBytes = 0) =>
  protobuf.encode(name, message, reservedBytes);
