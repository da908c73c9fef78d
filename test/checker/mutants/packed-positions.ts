import type { LogIndex } from "../../../src/model/types";
import { Positions } from "../../../src/store/log/positions";
import { DURABLE_IMAGE, NO_UNEXPECTED_STOP } from "../check-names";
import { type Mutant, replace } from "./mutant";

const OFFSET_LIMIT = 2 ** 32;

export const packedPositions: Mutant = {
  id: "packed-positions",
  bug: "A segment's number and an offset share one double, which rounds from segment 2^21 on.",
  source: "Balsa 0.1.0 to 0.6.0",
  caughtBy: [NO_UNEXPECTED_STOP, DURABLE_IMAGE],
  firstSeed: 16,
  stopsWith: "is damaged, but was intact when written",
  patches: (countCall) => [
    replace<Positions["get"]>(
      Positions.prototype,
      "get",
      (get) =>
        function (this: Positions, index: LogIndex) {
          countCall();
          const { offset, segment } = get.call(this, index);
          const packed = segment * OFFSET_LIMIT + offset;
          return { segment: Math.floor(packed / OFFSET_LIMIT), offset: packed % OFFSET_LIMIT };
        },
    ),
  ],
};
