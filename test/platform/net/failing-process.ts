/** A child process in which an assertion fails in the callback named by its argument. */

import type { StreamHandlers } from "../../../src/actors/links/stream";
import { assert } from "../../../src/base/assert";
import { bunClock } from "../../../src/platform/clock";
import { exitWith } from "../../../src/program/process/exit";
import { plainTcp } from "../../support/plain-tcp";

process.on("uncaughtException", exitWith);
process.on("unhandledRejection", exitWith);

const [, , place] = process.argv;
const reach = (here: string): void => assert(here !== place, `reached ${here}`);

/** Enough to fill the buffers of both ends, so that a drain follows. */
const flood = new Uint8Array(16 * 1024 * 1024);

const handlersOf = (side: string): StreamHandlers => ({
  onOpen: () => reach(`${side} open`),
  onData: () => reach(`${side} data`),
  onDrain: () => reach(`${side} drain`),
  onClose: () => reach(`${side} close`),
});

const listener = plainTcp.listen("127.0.0.1:0", (stream) => {
  reach("accept");
  // Not before it has been accepted.
  bunClock.setTimeout(() => stream.write(flood), 10);
  return handlersOf("accepted");
});
const dialled = plainTcp.dial(listener.address, handlersOf("dialled"));
bunClock.setTimeout(() => dialled.write(flood), 10);
bunClock.setTimeout(() => {
  if (place === "accepted close") dialled.terminate();
  else listener.stop();
}, 200);
if (place === "refused dial") {
  listener.stop();
  plainTcp.dial(listener.address, {
    ...handlersOf("refused"),
    onClose: () => reach("refused dial"),
  });
}
bunClock.setTimeout(() => reach("timer"), 10);
bunClock.defer(() => reach("deferred callback"));
void (async () => {
  await null;
  reach("promise");
})();
bunClock.setTimeout(() => process.exit(0), 20_000);
