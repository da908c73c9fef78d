/** Counts gRPC messages against their caller's share of the node's budgets for requests. */
import { SMALL_BODY_BYTES_MAX, TIMEOUT_MS_MAX, UNCOUNTED_BYTES_MAX } from "../../model/limits";
import type { MessageMemory } from "../grpc/calls";
import type { Service } from "../service/service";
import { timeLeftMs } from "./calls";
import { bodyUseOf, readCallCredentials, toGrpcStatus } from "./service";

export const messageMemory = (service: Service): MessageMemory => ({
  uncountedBytesMax: UNCOUNTED_BYTES_MAX,
  smallBytesMax: SMALL_BODY_BYTES_MAX,
  tryReserve: (bytes, context) => service.tryAdmitBody(readCallCredentials(context), bytes),
  async reserve(bodyBytes, context, isGrowing, bufferedBytesMax) {
    const options = {
      bodyBytes,
      isGrowing,
      bufferedBytesMax,
      isPaced: true,
      timeoutMs: timeLeftMs(service, context),
      memoryWaitMs: timeLeftMs(service, context, TIMEOUT_MS_MAX),
      connection: context,
    };
    const use = bodyUseOf(context.metadata.get(":path"));
    return (await service.admitBody(readCallCredentials(context), options, use)) ?? (() => {});
  },
  toStatus: (error) => toGrpcStatus(service, error),
});
