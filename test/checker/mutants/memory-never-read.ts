import { textToKey } from "../../../src/model/key";
import { memoryOf } from "../../store/kv/memory-of";
import { CORRUPTION_DETECTED } from "../check-names";
import type { Mutant } from "./mutant";
import { wrongCopy } from "./wrong-copy";

export const memoryNeverRead: Mutant = {
  id: "memory-never-read",
  bug: "A bit flip in memory, in a value that is never rewritten, goes undetected.",
  source: "cockroachdb/pebble#6175",
  caughtBy: [CORRUPTION_DETECTED],
  ports: (countCall) => ({
    wrapOpened(opened) {
      opened.projection.scrub = () => {
        countCall();
        return "end";
      };
      return opened;
    },
  }),
  script: wrongCopy(({ projection }) => {
    const memory = memoryOf(projection, textToKey("key"));
    if (memory === null) throw new Error("the key is missing");
    memory.bytes[memory.start] = (memory.bytes[memory.start] ?? 0) ^ 1;
  }),
};
