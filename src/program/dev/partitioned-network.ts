/**
 * Makes addresses unreachable as if their packets were dropped: nothing arrives and nothing is
 * refused. As with TCP, a connection that outlasts the partition resumes without a gap.
 *
 * Only outbound connections are wrapped, in both directions. That covers all peer traffic, because
 * every node of a local cluster does the same.
 */
import type {
  ByteStream,
  NodeClaim,
  StreamHandlers,
  StreamNetwork,
} from "../../actors/links/stream";
import type { Address } from "../../model/types";

export class PartitionedNetwork {
  #isBlocked: (address: Address) => boolean = () => false;
  /** The operations and events of blocked streams, in order. */
  readonly #held = new Map<ByteStream, (() => void)[]>();

  /** Replaces the blocked addresses, and resumes the streams to all others. */
  block(isBlocked: (address: Address) => boolean): void {
    this.#isBlocked = isBlocked;
    for (const [stream, actions] of this.#held) {
      if (isBlocked(stream.remote)) continue;
      this.#held.delete(stream);
      for (const action of actions) action();
    }
  }

  wrap(network: StreamNetwork): StreamNetwork {
    return {
      listen: (address, accept) => network.listen(address, accept),
      dial: (address, handlers) => this.#dial(network, address, handlers),
    };
  }

  #dial(network: StreamNetwork, address: Address, handlers: StreamHandlers): ByteStream {
    let inner: ByteStream | null = null;
    let isClosed = false;
    const isHeld = () => this.#isBlocked(address) || this.#held.has(stream);
    const pass = (action: () => void) => {
      if (isHeld()) this.#held.getOrInsert(stream, []).push(action);
      else action();
    };
    const emit = (event: () => void) => pass(() => isClosed || event());
    const stream: ByteStream = {
      remote: address,
      write: (bytes) => {
        if (!isHeld()) return inner?.write(bytes) ?? 0;
        emit(() => handlers.onDrain());
        return 0;
      },
      end: () => pass(() => inner?.end()),
      terminate: () => {
        isClosed = true;
        this.#held.delete(stream);
        if (inner !== null) pass(() => inner?.terminate());
      },
      checkCertificate: (claim: NodeClaim) => inner?.checkCertificate?.(claim) ?? null,
    };
    const close = (notify: () => void) =>
      emit(() => {
        isClosed = true;
        notify();
      });
    pass(() => {
      inner = network.dial(address, {
        onOpen: () => emit(() => handlers.onOpen()),
        onData: (bytes) => emit(() => handlers.onData(bytes)),
        onDrain: () => emit(() => handlers.onDrain()),
        onClose: (reason) => close(() => handlers.onClose(reason)),
        onRejected: (reason) =>
          close(() => (handlers.onRejected ?? handlers.onClose).call(handlers, reason)),
      });
    });
    return stream;
  }
}
