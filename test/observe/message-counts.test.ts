import { expect, test } from "bun:test";
import type { Transport, TransportHandlers } from "../../src/actors/links/transport";
import { encodePeerMessage } from "../../src/codec/messages";
import { nodeId } from "../../src/model/types";
import { MessageCounts } from "../../src/observe/message-counts";
import { helloOf } from "../codec/hello-fixture";
import { messages as sampleMessages } from "../codec/sample-messages";

test("counts sent and received messages by peer and kind, until the peer is removed", async () => {
  const messages = sampleMessages.map(encodePeerMessage);
  let isTaking = true;
  let inner: TransportHandlers | null = null;
  const transport: Transport = {
    start: async (handlers) => {
      inner = handlers;
    },
    setPeers: () => {},
    send: () => isTaking,
    disconnect: () => {},
    links: () => [],
    stop: async () => {},
  };
  const counts = new MessageCounts();
  const received: Uint8Array[] = [];
  const counted = counts.wrapTransport(transport);
  await counted.start({
    hello: () => helloOf(1),
    validateHello: () => null,
    onHandshake: () => {},
    onLost: () => {},
    onRefused: () => {},
    onMessage: (_, message) => received.push(message),
  });
  for (const message of messages) {
    counted.send(nodeId(2), message);
    (inner as TransportHandlers | null)?.onMessage(helloOf(3), message);
  }
  isTaking = false;
  counted.send(nodeId(2), messages[0] ?? new Uint8Array());
  const bytes = messages.reduce((sum, { length }) => sum + length, 0);
  const kinds = Map.groupBy(sampleMessages, (sample) =>
    sample.kind === "raft" ? sample.message.type : sample.kind,
  );
  const expected = Object.fromEntries([...kinds].map(([kind, some]) => [kind, some.length]));
  expect(counts.sentTo(nodeId(2))).toMatchObject({ ...expected, bytes });
  expect(counts.receivedFrom(nodeId(3))).toEqual(counts.sentTo(nodeId(2)));
  expect(counts.receivedFrom(nodeId(2))).toMatchObject({ AppendEntries: 0, bytes: 0 });
  expect(received).toEqual(messages);

  const totalsWithPeers = (...ids: number[]) => {
    counted.setPeers(ids.map((id) => ({ id: nodeId(id), address: `node-${id}:9080` })));
    const metrics = counts.metrics([nodeId(2), nodeId(3)]);
    return metrics.map(({ samples }) => samples.reduce((sum, { value }) => sum + value, 0));
  };
  expect(totalsWithPeers(2, 3, 4)).toEqual([bytes, bytes, 1]);
  expect(totalsWithPeers(3, 4)).toEqual([0, bytes, 0]);
  expect(totalsWithPeers(4)).toEqual([0, 0, 0]);
});
