import { ByteReader } from "../../../src/codec/byte-reader";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import {
  type BatchHeader,
  FIRST_BATCH_OFFSET,
  readBatchHeader,
} from "../../../src/store/log/segment-format";
import { type BitFlip, drawBitFlip } from "../environment/bit-flip";
import { markedBatchOf, newestSegment } from "../invariants/stored-log";
import type { ActionKind } from "../scenario";

/**
 * A bit flips in a batch of the newest segment that a later batch or the hard state mark proves
 * durable. The node must stop or detect the data loss, and not treat it as a torn tail.
 */
export const rotNewest: ActionKind<BitFlip> = {
  name: "rotNewest",
  group: "fault",
  draw: drawBitFlip,
  perform(run, { node, place, bit, downMs }) {
    const victim = run.target(node);
    const name = newestSegment(victim.disk)?.name;
    if (name === undefined || !run.allowForgetting(victim, "log")) return;
    victim.kill();
    const from = FIRST_BATCH_OFFSET;
    const offset = from + Math.floor(place * (coveredEnd(victim, name) - from));
    if (!run.exemptions.applies("unmarkedDamage", offset <= from))
      victim.disk.flipBit(name, offset, bit);
    run.later(downMs, () => victim.boot());
  },
};

/** Returns the offset of the first batch that no mark covers. */
function coveredEnd({ disk }: SimulatedNode, name: string): number {
  const file = disk.file(name);
  const reader = new ByteReader("log", file.read(0, file.size));
  const batches: { readonly header: BatchHeader; readonly at: number }[] = [];
  let at = Math.min(FIRST_BATCH_OFFSET, file.size);
  for (; reader.checkRecord(at) === "intact"; at = reader.recordEnd(at)) {
    const header = readBatchHeader(reader, at);
    if (header) batches.push({ header, at });
  }
  const marks = batches.map(({ header }) => header.durableBatch);
  const mark = Math.max(markedBatchOf(disk), ...marks);
  return batches.find(({ header }) => header.number > mark)?.at ?? at;
}
