/** A program for Node that prints the bytes that a traced method allocates for each call. */
import { getHeapStatistics } from "node:v8";
import { traceCalls } from "../../../src/client/calls/tracing";

const CALLS = 100_000;
const result = Promise.resolve();
class Target {
  call(_key: string, _value: number): Promise<void> {
    return result;
  }
}
const original = Target.prototype.call;
traceCalls(Target.prototype, ["call"], () => {
  throw new Error("a call was described without a subscriber");
});

const target = new Target();
const before = getHeapStatistics().used_heap_size;
for (let call = 0; call < CALLS; call++) target.call("key", call);
const bytesPerCall = Math.round((getHeapStatistics().used_heap_size - before) / CALLS);
console.log(JSON.stringify({ bytesPerCall, isTraced: target.call !== original }));
