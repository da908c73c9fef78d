import type { Transport, TransportHandlers } from "../actors/links/transport";
import type { Observers } from "./observer";
import { overriding } from "./overriding";

/** Wraps a transport so that observers are notified of its events. */
export function watchTransport<Node>(
  transport: Transport,
  node: Node,
  observers: Observers<Node>,
): Transport {
  const watched = (handlers: TransportHandlers): TransportHandlers => ({
    ...handlers,
    onMet(hello) {
      observers.tell("onMet", node, hello);
      handlers.onMet(hello);
    },
    onLost(peer, reason) {
      observers.tell("onLost", node, peer, reason);
      handlers.onLost(peer, reason);
    },
    onUnheard(peer) {
      observers.tell("onUnheard", node, peer);
      handlers.onUnheard?.(peer);
    },
    onFault(remote, reason) {
      observers.tell("onFault", node, reason);
      handlers.onFault?.(remote, reason);
    },
    onMessage(from, message) {
      observers.tell("onReceiving", node, from, message);
      handlers.onMessage(from, message);
      observers.tell("onReceived", node, from, message);
    },
  });
  return overriding(transport, { start: (handlers) => transport.start(watched(handlers)) });
}
