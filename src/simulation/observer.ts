/** What can be watched of a simulated cluster: the ground for invariants, traces and statistics. */
import { decodePeerMessage, isOfRaft, kindOf } from "../codec/messages";
import type { RaftContext } from "../machines/raft/types";
import type { CommandResult } from "../model/command";
import type { Hello, PeerMessage } from "../model/messages";
import type { LogEntry, NodeId } from "../model/types";
import type { DiskOperation } from "./disk-faults";

/** A message on its way; decoded only for those who want to know. */
export class SentMessage {
  #decoded: PeerMessage | null = null;

  constructor(
    readonly from: NodeId,
    readonly to: NodeId,
    readonly bytes: Uint8Array,
    /** The number of the connection that carries it; null where there are only messages. */
    readonly connection: number | null,
  ) {}

  /** The codec's number for the kind of message; 0 where it cannot be seen without decoding. */
  get kind(): number {
    return kindOf(this.bytes);
  }

  get decoded(): PeerMessage {
    this.#decoded ??= decodePeerMessage(this.bytes);
    return this.#decoded;
  }
}

/** Whether bytes are one of Raft's own messages, which may arrive any number of times. */
export const isRaftMessage = (bytes: Uint8Array): boolean => isOfRaft(kindOf(bytes));

/** How a process came to its end. */
export type LifeEnd =
  /** `removed`: the cluster goes on without it, and it has said its farewell. */
  | { readonly kind: "killed" | "powerLost" | "wiped" | "removed" }
  /** It stopped itself, or failed to catch an error. */
  | { readonly kind: "stopped"; readonly reason: unknown };

/**
 * Hooks are called in the middle of the event they tell of, but for `onEvent`, which comes after
 * it, and `onChanged`, which comes after it and between the messages of one chunk. All optional.
 */
export interface Observer<Node> {
  onBooted?(node: Node): void;
  /** The last look at a process: what it did in its last event has been seen. */
  onEnded?(node: Node, end: LifeEnd): void;
  /** Before the store gets them; the witness has them already. `replaced` entries went. */
  onAppended?(node: Node, entries: readonly LogEntry[], replaced: number): void;
  onApplied?(node: Node, entry: LogEntry, result: CommandResult | null): void;
  onSent?(sender: Node, message: SentMessage): void;
  /** A process is about to do this to its disk. */
  onDiskOperation?(node: Node, operation: DiskOperation): void;
  /** A peer's greeting was accepted, on either link between the two. */
  onMet?(node: Node, hello: Hello): void;
  /** The node's own link to a peer closed. */
  onLost?(node: Node, peer: NodeId, reason: string): void;
  /** The link on which the node heard a peer closed, or another took its place. */
  onUnheard?(node: Node, peer: NodeId): void;
  /** The node closed a connection for a fault at its other end. */
  onFault?(node: Node, reason: string): void;
  /** A message reaches a node, which has not looked at it yet. */
  onReceiving?(node: Node, from: Hello, message: Uint8Array): void;
  /** The node has dealt with that message. */
  onReceived?(node: Node, from: Hello, message: Uint8Array): void;
  /** The chart has moved; `before` is null for the first look at a new life. */
  onChanged?(node: Node, after: RaftContext, before: RaftContext | null): void;
  onEvent?(): void;
}

type Hooks<Node> = Required<Observer<Node>>;

/** Calls everyone who wants to be called, in the order in which they came. */
export class Observers<Node> {
  /** Who wants which: asked several times in each event, so a property and not a map's entry. */
  readonly #hooks: Readonly<Record<keyof Hooks<Node>, Observer<Node>[]>> = {
    onBooted: [],
    onEnded: [],
    onAppended: [],
    onApplied: [],
    onSent: [],
    onDiskOperation: [],
    onMet: [],
    onLost: [],
    onUnheard: [],
    onFault: [],
    onReceiving: [],
    onReceived: [],
    onChanged: [],
    onEvent: [],
  };

  add(observer: Observer<Node>): void {
    for (const [name, wanting] of Object.entries(this.#hooks)) {
      if (name in observer) wanting.push(observer);
    }
  }

  wants(name: keyof Hooks<Node>): boolean {
    return this.#hooks[name].length > 0;
  }

  /** Calls the hook of all who have it. */
  tell<Name extends keyof Hooks<Node>>(name: Name, ...facts: Parameters<Hooks<Node>[Name]>): void {
    for (const observer of this.#hooks[name]) {
      const hook = observer[name] as (...facts: Parameters<Hooks<Node>[Name]>) => void;
      hook.apply(observer, facts);
    }
  }
}
