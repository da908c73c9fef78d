/** A large line of the gateway is one chunk while memory allows, and otherwise several. */
import { expect, test } from "bun:test";
import { LineMemory, Lines } from "../../../src/api/etcd/gateway-lines";
import { lazyView } from "../../../src/base/sequence";
import { bytes, testEtcd } from "./test-calls";

const EVENTS = [..."abc"].map((key) => ({
  kv: { key: bytes(key), value: bytes(key.repeat(1e5)) },
}));

test.each([
  ["a lazy", lazyView(EVENTS)],
  ["an ordinary", EVENTS],
])("%s response is sliced while an unsent line uses the memory", async (_, events) => {
  const memory = new LineMemory(testEtcd({ limits: { gatewayLineBytesMax: 500_000 } }).service);
  async function* responses() {
    yield { events };
  }
  const open = () => new Lines(memory, responses(), "WatchResponse", new AbortController().signal);
  const readAll = async (lines) => {
    const chunks = [];
    for (let chunk = await lines.next(); chunk; chunk = await lines.next()) chunks.push(chunk);
    return chunks.filter(({ length }) => length > 0);
  };
  const stalled = open();
  const line = await stalled.next();
  expect(JSON.parse(`${Buffer.from(line)}`).result.events).toHaveLength(3);
  const slices = await readAll(open());
  expect([slices.length > 1, Buffer.concat(slices).equals(line)]).toEqual([true, true]);
  stalled.close();
  await Bun.sleep(0);
  expect(await readAll(open())).toEqual([line]);
});
