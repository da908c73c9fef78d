/** The shared worker: holds the streams that the tabs of this browser subscribe to. */
import { type Delivery, LiveStreams, type Subscription } from "./live-streams";

const streams = new LiveStreams();

addEventListener("connect", (connection) => {
  const [port] = connection instanceof MessageEvent ? connection.ports : [];
  if (port === undefined) return;
  const stops = new Map<number, () => void>();
  port.addEventListener("message", ({ data: { id, token, topic } }: MessageEvent<Subscription>) => {
    stops.get(id)?.();
    stops.delete(id);
    if (topic === null) return;
    const deliver = (event: unknown) => port.postMessage({ id, event } satisfies Delivery);
    stops.set(id, streams.listen(topic, token, deliver));
  });
  port.start();
});
