/** Counts what goes to each peer and what comes from it, by kind: two additions a message. */
import type { Transport } from "../actors/links/transport";
import { KIND_MAX, kindNames, kindOf } from "../codec/messages";
import type { NodeId } from "../model/types";

/** Since the start, by the name of the kind; and `bytes` of them all. */
type Counted = Readonly<Record<string, number>>;

class Tallies {
  /** By peer: a count for each kind, then the bytes. Floats are exact far beyond 2^32. */
  readonly #tallies = new Map<NodeId, Float64Array>();

  add(peer: NodeId, message: Uint8Array): void {
    const tally = this.#tallies.get(peer) ?? new Float64Array(KIND_MAX + 2);
    this.#tallies.set(peer, tally);
    const kind = kindOf(message);
    tally[kind] = (tally[kind] ?? 0) + 1;
    tally[KIND_MAX + 1] = (tally[KIND_MAX + 1] ?? 0) + message.length;
  }

  read(peer: NodeId): Counted {
    const sum = (kinds: readonly number[]) =>
      kinds.reduce((total, kind) => total + (this.#tallies.get(peer)?.[kind] ?? 0), 0);
    const counts = kindNames.map(([name, kinds]) => [name, sum(kinds)]);
    return { ...Object.fromEntries(counts), bytes: sum([KIND_MAX + 1]) };
  }
}

export class MessageCounts {
  readonly #sent = new Tallies();
  readonly #received = new Tallies();

  sentTo(peer: NodeId): Counted {
    return this.#sent.read(peer);
  }
  receivedFrom(peer: NodeId): Counted {
    return this.#received.read(peer);
  }

  /** The same way to the network, with what goes over it counted. */
  over(transport: Transport): Transport {
    return {
      start: (handlers) =>
        transport.start({
          ...handlers,
          onMessage: (from, message) => {
            this.#received.add(from.nodeId, message);
            handlers.onMessage(from, message);
          },
        }),
      send: (to, message) => {
        const isTaken = transport.send(to, message);
        if (isTaken) this.#sent.add(to, message);
        return isTaken;
      },
      setPeers: (peers) => transport.setPeers(peers),
      disconnect: (peer, reason) => transport.disconnect(peer, reason),
      links: () => transport.links(),
      stop: () => transport.stop(),
    };
  }
}
