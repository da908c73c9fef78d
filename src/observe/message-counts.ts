/** Counts the messages sent to and received from each peer, by kind. */

import type { Transport } from "../actors/links/transport";
import { counter, type Metric } from "../base/metric";
import { KIND_MAX, kindNames, kindOf } from "../codec/messages";
import type { NodeId } from "../model/types";

/** Message counts by kind since startup, and their total size as `bytes`. */
type CountsByKind = Readonly<Record<string, number>>;

class PeerCounters {
  /** For each peer, one count per kind followed by the byte total. Doubles are exact to 2^53. */
  readonly byPeer = new Map<NodeId, Float64Array>();

  add(peer: NodeId, message: Uint8Array): void {
    const counters = this.byPeer.getOrInsertComputed(peer, () => new Float64Array(KIND_MAX + 2));
    const kind = kindOf(message);
    counters[kind] = (counters[kind] ?? 0) + 1;
    counters[KIND_MAX + 1] = (counters[KIND_MAX + 1] ?? 0) + message.length;
  }

  read(peer: NodeId): CountsByKind {
    const sum = (kinds: readonly number[]) =>
      kinds.reduce((total, kind) => total + (this.byPeer.get(peer)?.[kind] ?? 0), 0);
    const counts = kindNames.map(([name, kinds]) => [name, sum(kinds)]);
    return { ...Object.fromEntries(counts), bytes: sum([KIND_MAX + 1]) };
  }
}

export class MessageCounts {
  readonly #sent = new PeerCounters();
  readonly #received = new PeerCounters();
  readonly #dropped = new Map<NodeId, number>();

  sentTo(peer: NodeId): CountsByKind {
    return this.#sent.read(peer);
  }
  receivedFrom(peer: NodeId): CountsByKind {
    return this.#received.read(peer);
  }

  metrics(peers: readonly NodeId[]): readonly Metric[] {
    const perPeer = (name: string, help: string, read: (peer: NodeId) => number | undefined) =>
      counter(
        name,
        help,
        peers.map((id) => ({ labels: { peer: String(id) }, value: read(id) ?? 0 })),
      );
    return [
      perPeer("balsa_peer_sent_bytes_total", "Bytes sent to a peer", (id) => this.sentTo(id).bytes),
      perPeer(
        "balsa_peer_received_bytes_total",
        "Bytes received from a peer",
        (id) => this.receivedFrom(id).bytes,
      ),
      perPeer(
        "balsa_peer_send_failures_total",
        "Messages dropped because the link was closed or full",
        (id) => this.#dropped.get(id),
      ),
    ];
  }

  /** Wraps a transport so that its messages are counted. */
  wrapTransport(transport: Transport): Transport {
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
        const isAccepted = transport.send(to, message);
        if (isAccepted) this.#sent.add(to, message);
        else this.#dropped.set(to, (this.#dropped.get(to) ?? 0) + 1);
        return isAccepted;
      },
      setPeers: (peers) => {
        // New members get new IDs, so the entries of former peers would accumulate.
        const ids = new Set(peers.map(({ id }) => id));
        for (const byPeer of [this.#sent.byPeer, this.#received.byPeer, this.#dropped]) {
          for (const id of byPeer.keys()) if (!ids.has(id)) byPeer.delete(id);
        }
        transport.setPeers(peers);
      },
      disconnect: (peer, reason) => transport.disconnect(peer, reason),
      redial: (peer) => transport.redial(peer),
      links: () => transport.links(),
      stop: () => transport.stop(),
    };
  }
}
