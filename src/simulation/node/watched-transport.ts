import type { Transport, TransportHandlers } from "../../actors/links/transport";
import { overriding } from "../runtime/overriding";
import type { SimulatedProcess } from "../runtime/simulated-process";
import type { Observers } from "./observer";

/** Wraps a transport so that observers are notified of its events. */
export function watchTransport<Node>(
  transport: Transport,
  node: Node,
  process: SimulatedProcess,
  observers: Observers<Node>,
): Transport {
  const wrapHandlers = (handlers: TransportHandlers): TransportHandlers => ({
    ...handlers,
    onHandshake(hello) {
      observers.emit("onMet", node, hello);
      handlers.onHandshake(hello);
    },
    onLost(peer, reason) {
      observers.emit("onLost", node, peer, reason);
      handlers.onLost(peer, reason);
    },
    onInboundClosed(peer) {
      observers.emit("onUnheard", node, peer);
      handlers.onInboundClosed?.(peer);
    },
    onFault(remote, reason) {
      observers.emit("onFault", node, reason);
      handlers.onFault?.(remote, reason);
    },
    onMessage(from, message) {
      // The process can die while it handles an earlier message of the same chunk.
      if (process.isOver) return;
      observers.emit("onReceiving", node, from, message);
      handlers.onMessage(from, message);
      observers.emit("onReceived", node, from, message);
    },
  });
  return overriding(transport, { start: (handlers) => transport.start(wrapHandlers(handlers)) });
}

/** Copies each sent message. A node reuses the buffer, but wrappers and observers may keep it. */
export const copyingSends = (transport: Transport): Transport => ({
  start: (handlers) => transport.start(handlers),
  setPeers: (peers) => transport.setPeers(peers),
  send: (to, message) => transport.send(to, message.slice()),
  disconnect: (peer, reason) => transport.disconnect(peer, reason),
  redial: (peer) => transport.redial(peer),
  links: () => transport.links(),
  stop: () => transport.stop(),
});
