/** The handler of `etcdctl snapshot save`. It does one slice of work per turn of the event loop. */
import { runSlice } from "../../base/sliced";
import { nextTurn } from "../../base/turns";
import type { Call } from "../calls";
import type { Draft } from "../protocol/messages";
import { planSnapshot } from "./snapshot-writer";

const SLICE_UNITS = 1000;

export async function* streamSnapshot(call: Call): AsyncGenerator<Draft<"SnapshotResponse">> {
  const { signal } = call.context;
  const image = await call.send({ kind: "image" });
  try {
    const planning = planSnapshot(image);
    let step = runSlice(planning, SLICE_UNITS);
    for (; !step.done; step = runSlice(planning, SLICE_UNITS)) {
      await nextTurn(call.service.clock);
      if (signal.aborted) return;
    }
    const header = call.headers.at(image.revision);
    let remainingBytes = step.value.byteLength;
    for (const blob of step.value.chunks) {
      remainingBytes -= blob.length;
      yield { header, remaining_bytes: remainingBytes, blob };
      await nextTurn(call.service.clock);
      if (signal.aborted) return;
    }
  } finally {
    image.release();
  }
}
