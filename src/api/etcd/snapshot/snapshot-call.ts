/** The handler of `etcdctl snapshot save`. It does one slice of work per turn of the event loop. */
import { runSlice } from "../../../base/sliced";
import { nextTurn } from "../../../base/turns";
import { isCutOff, type RequestError } from "../../../model/errors";
import { ETCD_SNAPSHOT_STALL_MS } from "../../../model/limits";
import { GrpcError, STATUS } from "../../grpc/calls";
import type { Call } from "../calls";
import { etcdError, toEtcdError } from "../errors";
import type { Draft } from "../protocol/messages";
import { planSnapshot } from "./snapshot-writer";

const SLICE_UNITS = 1000;

/** `etcdctl` would retry `UNAVAILABLE` for minutes without showing the cause. */
function failWithoutRetry(error: unknown): never {
  if (!isCutOff(error)) throw error;
  const cause = "this member has no quorum, and either no data or no permission for this user";
  throw new GrpcError(STATUS.FAILED_PRECONDITION, `etcdserver: ${cause}`);
}

export async function* streamSnapshot(call: Call): AsyncGenerator<Draft<"SnapshotResponse">> {
  const { context, headers, service } = call;
  const { signal } = context;
  const { clock } = service;
  const image = await call.send({ kind: "image" }).catch(failWithoutRetry);
  let stallTimer: unknown;
  const release = () => {
    clock.clearTimeout(stallTimer);
    image.release();
  };
  // An aborted call stays suspended at its `yield` for as long as the client does not read.
  signal.addEventListener("abort", release);
  const end = (error: RequestError) => context.abort(toEtcdError(error));
  try {
    if (signal.aborted) return;
    const planning = planSnapshot(image);
    let step = runSlice(planning, SLICE_UNITS);
    for (; !step.done; step = runSlice(planning, SLICE_UNITS)) {
      await nextTurn(clock);
      if (signal.aborted) return;
    }
    const header = headers.at(image.revision);
    const abort = () => context.abort(etcdError("timeout"));
    let remainingBytes = step.value.byteLength;
    for (const blob of step.value.chunks) {
      remainingBytes -= blob.length;
      image.release.awaitClient?.(end);
      if (signal.aborted) return;
      stallTimer = clock.setTimeout(abort, ETCD_SNAPSHOT_STALL_MS);
      yield { header, remaining_bytes: remainingBytes, blob };
      clock.clearTimeout(stallTimer);
      await nextTurn(clock);
      if (signal.aborted) return;
    }
  } finally {
    signal.removeEventListener("abort", release);
    release();
  }
}
