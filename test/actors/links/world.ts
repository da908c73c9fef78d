import { expect } from "bun:test";
import { defaultLinkLimits, type LinkLimits } from "../../../src/actors/links/link-environment";
import { PeerLinks } from "../../../src/actors/links/peer-links";
import type { ByteStream, StreamHandlers } from "../../../src/actors/links/stream";
import type { TransportHandlers } from "../../../src/actors/links/transport";
import { FrameWriter } from "../../../src/codec/frames";
import type { Hello, Refusal } from "../../../src/model/messages";
import { nodeId } from "../../../src/model/types";
import { helloOf } from "../../codec/hello-fixture";
import { FakeClock } from "../../support/fake-clock";
import { seededRandom } from "../../support/seeded-random";
import { MemoryNetwork } from "./memory-network";

const { below } = seededRandom("peer links");
export const addressOf = (id: number) => `node-${id}:9080`;
export const bytesOf = (text: string) => new Uint8Array(Buffer.from(text));
const textOf = (bytes: Uint8Array) => Buffer.from(bytes).toString();

/** One node's transport, with a record of all handler calls. */
export class Node {
  readonly links: PeerLinks;
  readonly eventLog: string[] = [];
  readonly received: string[] = [];
  /** Peers whose link to us was lost or replaced. */
  readonly unheard: number[] = [];
  hello: Hello;
  checkHello: (hello: Hello) => Refusal | null = () => null;
  /** Optional hooks for when a peer connects or disconnects. */
  onMet: () => void = () => {};
  onLost: () => void = () => {};
  onMessage: (text: string) => void = (text) => this.received.push(text);

  constructor(
    world: { readonly network: MemoryNetwork; readonly clock: FakeClock },
    id: number,
    private readonly peers: readonly number[],
    limits: Partial<LinkLimits> = {},
  ) {
    this.hello = helloOf(id);
    this.links = new PeerLinks({
      ...world,
      listen: addressOf(id),
      seed: id,
      limits: { ...defaultLinkLimits, ...limits },
    });
  }

  async start(): Promise<void> {
    const handlers: TransportHandlers = {
      hello: () => this.hello,
      validateHello: (hello) => this.checkHello(hello),
      onHandshake: (hello) => {
        this.eventLog.push(`met ${hello.nodeId}.${hello.incarnation}`);
        this.onMet();
      },
      onLost: (peer, reason) => {
        this.eventLog.push(`lost ${peer}: ${reason}`);
        this.onLost();
      },
      onInboundClosed: (peer) => this.unheard.push(peer),
      onRefused: (peer, { code }) => this.eventLog.push(`refused by ${peer}: ${code}`),
      onMessage: (from, message) => this.onMessage(`${from.nodeId}: ${textOf(message)}`),
      onFault: (_, reason) => this.eventLog.push(`fault: ${reason}`),
    };
    await this.links.start(handlers);
    this.dials(...this.peers);
  }

  /** Sets the peers, at their default addresses. */
  dials(...peers: readonly number[]): void {
    this.links.setPeers(peers.map((id) => ({ id: nodeId(id), address: addressOf(id) })));
  }

  /** Sets a single peer, at a different address. */
  dialsAt(peer: number, address: string): void {
    this.links.setPeers([{ id: nodeId(peer), address }]);
  }

  send(to: number, text: string): boolean {
    return this.links.send(nodeId(to), bytesOf(text));
  }

  link(to: number) {
    return this.links.links().find(({ peer }) => peer === to);
  }
}

export function world() {
  const clock = new FakeClock();
  return { clock, network: new MemoryNetwork(clock, below(2 ** 31)) };
}

/** Two connected nodes with empty records. */
export async function pair(limits: Partial<LinkLimits> = {}) {
  const shared = world();
  const one = new Node(shared, 1, [2], limits);
  const two = new Node(shared, 2, [1], limits);
  await one.start();
  await two.start();
  shared.clock.advance(200);
  expect([one.link(2)?.state, two.link(1)?.state]).toEqual(["open", "open"]);
  one.eventLog.length = 0;
  two.eventLog.length = 0;
  return { ...shared, one, two };
}

/** Opens a raw stream to node `id` and records what it receives. */
export function rawPeer(network: MemoryNetwork, id: number) {
  const received = { bytes: 0, closed: "" };
  const handlers: StreamHandlers = {
    onOpen() {},
    onData: (bytes) => {
      received.bytes += bytes.length;
    },
    onDrain() {},
    onClose: (reason) => {
      received.closed = reason;
    },
  };
  const stream: ByteStream = network.dial(addressOf(id), handlers);
  return { stream, received };
}

/** Writes all of `bytes`, in pieces if necessary, and delivers them. */
export function writeAll(
  clock: FakeClock,
  stream: ByteStream | undefined,
  bytes: Uint8Array,
): void {
  for (let at = 0; stream && at < bytes.length; clock.settle()) {
    const taken = stream.write(bytes.subarray(at));
    at += taken;
    if (taken === 0) return;
  }
}

export function frame(...parameters: Parameters<FrameWriter["append"]>): Uint8Array {
  const writer = new FrameWriter();
  writer.append(...parameters);
  let bytes = new Uint8Array(0);
  writer.flush((taken) => {
    bytes = taken.slice();
    return taken.length;
  });
  return bytes;
}
