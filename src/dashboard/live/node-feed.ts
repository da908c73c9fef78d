/** What one node reports of itself: its live stream, and its machines after each change. */
import { batch, signal } from "@preact/signals";
import type { Inspection, Live, Transition, TransitionPage } from "../answers";
import { type Flow, flowsBetween } from "../view/links";
import type { Silence } from "../view/transitions";
import type { SharedStreams } from "./live-streams";
import { ask } from "./requests";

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
  readonly live = signal<Live | null>(null);
  readonly inspection = signal<Inspection | null>(null);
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

  async connect(): Promise<void> {
    if (this.connection.value === "connecting" || this.connection.value === "open") return;
    this.connection.value = "connecting";
    this.triedAtMs = performance.now();
    const isFound = await this.look();
    // It may have been closed in the meantime.
    if (this.connection.peek() !== "connecting") return;
    if (!isFound) return this.lose();
    this.stopListening();
    const url = `${this.origin || location.origin}/v1/inspect/live`;
    this.stopListening = this.streams.listen(url, (live) => {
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
    const timeoutMs = INSPECT_TIMEOUT_MS;
    const found = await ask<Inspection>(this.origin, "/v1/inspect", { timeoutMs });
    if (found.kind !== "ok") return false;
    const { first_seq: first, last_seq: last } = found.body;
    batch(() => {
      this.inspection.value = found.body;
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
    const path = `/v1/inspect/transitions?from=${this.nextSeq}&limit=${TRANSITIONS_A_PAGE}`;
    const timeoutMs = INSPECT_TIMEOUT_MS;
    const found = await ask<TransitionPage>(this.origin, path, { timeoutMs });
    if (found.kind === "ok") {
      const transitions = [...this.transitions.peek(), ...found.body.items];
      this.transitions.value = transitions.slice(-TRANSITIONS_KEPT_MAX);
      this.nextSeq = found.body.next_from;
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

  private hear(live: Live): void {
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
