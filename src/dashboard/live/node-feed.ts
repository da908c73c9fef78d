/** What one node reports of itself: its live stream, and its machines after each change. */
import { batch, signal } from "@preact/signals";
import type { Client, InspectAnswer, LiveAnswer, Transition } from "../../client/index";
import { type Flow, flowsBetween } from "../view/links";
import type { Silence } from "../view/transitions";
import { attempt, clientOf } from "./clients";
import type { SharedStreams } from "./live-streams";
import { token } from "./session";

/** How many transitions of a node the page keeps; older ones are in the node's journal. */
export const TRANSITIONS_KEPT_MAX = 600;
const SILENCES_KEPT_MAX = 50;
/** How far back a page that is just opened looks. */
const TRANSITIONS_FIRST_LOOK = 300;
const INSPECT_TIMEOUT_MS = 2_000;
/** As many as the API gives at once. */
const TRANSITIONS_A_PAGE = 1_000;

export type Connection = "off" | "connecting" | "open" | "lost";

/** The connection to one node. A lost one stays lost until `connect` is called. */
export class NodeFeed {
  readonly connection = signal<Connection>("off");
  readonly live = signal<LiveAnswer | null>(null);
  readonly inspection = signal<InspectAnswer | null>(null);
  /** In the order of their numbers. */
  readonly transitions = signal<readonly Transition[]>([]);
  readonly flows = signal<readonly Flow[]>([]);
  /** When the node did not answer. */
  readonly silences = signal<readonly Silence[]>([]);
  /** When the last frame arrived, by the page's monotonic clock. */
  readonly heardAtMs = signal(Number.NEGATIVE_INFINITY);
  /** When the page last tried to connect, and when it last lost the connection. */
  triedAtMs = Number.NEGATIVE_INFINITY;
  lostAtMs = Number.NEGATIVE_INFINITY;
  private stopListening: () => void = () => {};
  /** The number of the next transition to ask for. */
  private nextSeq = 1;
  private isCatchingUp = false;

  constructor(
    readonly id: number,
    /** Empty for the page's own. */
    readonly origin: string,
    private readonly streams: SharedStreams,
  ) {}

  /** A client of this node alone. */
  client(timeoutMs?: number): Client {
    return clientOf([this.origin], { token: token.peek(), timeoutMs });
  }

  async connect(): Promise<void> {
    if (this.connection.value === "connecting" || this.connection.value === "open") return;
    this.connection.value = "connecting";
    this.triedAtMs = performance.now();
    const isFound = await this.look();
    // It may have been closed in the meantime.
    if (this.connection.peek() !== "connecting") return;
    if (!isFound) return this.lose();
    this.stopListening();
    this.stopListening = this.streams.listen({ kind: "live", origin: this.origin }, (live) => {
      if (live === null) this.lose();
      else this.hear(live);
    });
  }

  /** Reads the machines' contexts again, which change without a transition. */
  async inspect(): Promise<void> {
    if (this.connection.peek() === "open") await this.look();
  }

  /** Connects after a pause of the page, and takes the node for what it was before. */
  resume(): void {
    if (this.connection.peek() === "off") this.heardAtMs.value = performance.now();
    void this.connect();
  }

  /** Stops listening; a node that was lost stays so. */
  close(): void {
    if (this.connection.peek() !== "lost") this.connection.value = "off";
    this.stopListening();
  }

  /** Reads the machines, and where the node's transitions begin and end. */
  private async look(): Promise<boolean> {
    const found = await attempt(this.client(INSPECT_TIMEOUT_MS).inspection.machines());
    if (found instanceof Error) return false;
    const { first_seq: first, last_seq: last } = found;
    batch(() => {
      this.inspection.value = found;
      if (this.nextSeq > 1 && this.nextSeq >= first && this.nextSeq <= last + 1) return;
      // The node has been started anew, or has dropped what comes next.
      this.transitions.value = [];
      this.nextSeq = Math.max(first, last - TRANSITIONS_FIRST_LOOK, 1);
    });
    return true;
  }

  /** Asks for the transitions up to `lastSeq`, then for the machines that they have changed. */
  private async catchUp(lastSeq: number): Promise<void> {
    if (this.isCatchingUp || lastSeq < this.nextSeq) return;
    this.isCatchingUp = true;
    const { inspection } = this.client(INSPECT_TIMEOUT_MS);
    const page = inspection.transitions({ from: this.nextSeq, limit: TRANSITIONS_A_PAGE });
    const found = await attempt(page);
    if (!(found instanceof Error)) {
      const transitions = [...this.transitions.peek(), ...found.items];
      this.transitions.value = transitions.slice(-TRANSITIONS_KEPT_MAX);
      this.nextSeq = found.next_from;
    }
    await this.inspect();
    this.isCatchingUp = false;
  }

  private lose(): void {
    if (this.connection.peek() === "off") return;
    this.lostAtMs = performance.now();
    batch(() => {
      this.connection.value = "lost";
      this.flows.value = [];
      this.noteSilence();
    });
    this.stopListening();
  }

  /** Begins a silence at the last frame, unless one lasts. */
  noteSilence(): void {
    const heard = this.live.peek();
    const silences = this.silences.peek();
    if (heard === null || silences.at(-1)?.toMs === null) return;
    const silence = {
      fromMs: Date.now() - (performance.now() - this.heardAtMs.peek()),
      toMs: null,
    };
    this.silences.value = [...silences.slice(1 - SILENCES_KEPT_MAX), silence];
  }

  private endSilence(): void {
    const silences = this.silences.peek();
    const last = silences.at(-1);
    if (last?.toMs !== null) return;
    this.silences.value = [...silences.slice(0, -1), { ...last, toMs: Date.now() }];
  }

  private hear(live: LiveAnswer): void {
    batch(() => {
      const before = this.live.peek();
      if (before !== null) this.flows.value = flowsBetween(before, live);
      this.live.value = live;
      this.connection.value = "open";
      this.endSilence();
      this.heardAtMs.value = performance.now();
    });
    void this.catchUp(live.last_seq);
  }
}
