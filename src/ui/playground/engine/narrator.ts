/** Watches the nodes of a cluster. It records what the page shows and explains their steps. */
import type { Cause, MachineWatch, RaftState } from "../../../actors/runtime/machine-watch";
import { drawElectionTimeout } from "../../../machines/raft/policy/election-delay";
import type { RaftContext, RaftEvent } from "../../../machines/raft/types";
import type { LogEntry } from "../../../model/types";
import type { ClusterObserver } from "../../../simulation/node/node";
import type { SentMessage } from "../../../simulation/node/observer";
import { explain, type MachineStep, statePath } from "./explain";
import { type EntryLabel, labelEntry, labelMessage, type MessageLabel } from "./labels";
import { RULES } from "./paper";
import { explained, type Steps } from "./steps";

/** The time that every message between nodes takes, apart from a small jitter. */
export const LATENCY_MS = 10;

export interface Flight extends MessageLabel {
  readonly id: number;
  readonly from: number;
  readonly to: number;
  readonly sentMs: number;
}

/** The last known state of a node's machines. It remains after the process has exited. */
export interface NodeRecord {
  readonly context: RaftContext;
  readonly state: string;
  /** The latest change of `state`. */
  readonly transition: { from: string; to: string; event: string; seq: number } | null;
  /** The running election timer. */
  readonly timer: { readonly startMs: number; readonly dueMs: number } | null;
}

export class Narrator {
  readonly nodes = new Map<number, NodeRecord>();
  /** The state of each node's snapshot machine. */
  readonly compaction = new Map<number, string>();
  #flights: Flight[] = [];
  #sent = 0;
  /** By index and term, which identify an entry. */
  readonly #labels = new Map<string, EntryLabel>();
  /** The step whose effects are running. It is explained when they are complete. */
  #open: MachineStep | null = null;

  constructor(
    private readonly steps: Steps,
    private readonly nowMs: () => number,
  ) {}

  /** The messages that have been sent and have not arrived. */
  get flights(): readonly Flight[] {
    return this.#flights.filter(({ sentMs }) => this.nowMs() < sentMs + LATENCY_MS);
  }

  labelOf(index: number, term: number): EntryLabel | undefined {
    return this.#labels.get(`${index}/${term}`);
  }

  /** Returns the observer for the machines of one process. */
  watch(id: number): MachineWatch {
    return {
      raft: (state, cause) => {
        this.#onRaftStep(state, cause);
        return null;
      },
      compaction: ({ value }) => this.compaction.set(id, statePath(value)),
      connection: () => {},
      acceptance: () => {},
    };
  }

  readonly observer: ClusterObserver = {
    onSent: (_, message) => this.#onSent(message),
    onAppended: (_, entries) => this.#onAppended(entries),
    onChanged: () => this.#close(),
    onEvent: () => this.#close(),
  };

  #onRaftStep({ context: after, value }: RaftState, cause: Cause<RaftEvent>): void {
    this.#close();
    const to = statePath(value);
    const last = cause === "start" ? undefined : this.nodes.get(after.id);
    const { context: before = after, state: from = to } = last ?? {};
    const step: MachineStep = { before, after, from, to, cause, sent: [] };
    this.#open = step;
    const transition =
      from === to
        ? (last?.transition ?? null)
        : { from, to, event: eventName(cause), seq: (last?.transition?.seq ?? 0) + 1 };
    const timer = this.#timerAfter(step, last?.timer ?? null);
    this.nodes.set(after.id, { context: after, state: to, transition, timer });
  }

  /** A follower's timeout has two parts: the leader's lease, then a delay that it draws. */
  #timerAfter({ after, before, cause, from, to }: MachineStep, timer: NodeRecord["timer"]) {
    const nowMs = this.nowMs();
    if (after.leadership !== null) return null;
    if (to === "follower.leased") {
      const isFromLeader =
        typeof cause !== "string" && cause.type === "received" && cause.from === after.leaderId;
      if (!isFromLeader) return timer;
      const drawnMs = drawElectionTimeout(after).context?.electionDelayMs ?? 0;
      return { startMs: nowMs, dueMs: nowMs + after.timing.electionTimeoutMs + drawnMs };
    }
    const isDrawn = timer === null || after.random !== before.random;
    const continuesLease = from === "follower.leased" && cause === "timer";
    if (!isDrawn || continuesLease) return timer;
    return { startMs: nowMs, dueMs: nowMs + after.electionDelayMs };
  }

  #close(): void {
    const step = this.#open;
    this.#open = null;
    for (const explanation of step === null ? [] : explain(step)) this.steps.add(explanation);
  }

  #onSent({ decoded, from, to }: SentMessage): void {
    if (decoded.kind === "raft" && this.#open?.after.id === from) {
      this.#open.sent.push(decoded.message);
    }
    const knownIndex = this.nodes.get(to)?.context.leadership?.matchIndex.get(from) ?? 0;
    const label = labelMessage(decoded, knownIndex);
    if (label === null) return;
    this.#flights = [
      ...this.flights,
      { ...label, id: ++this.#sent, from, to, sentMs: this.nowMs() },
    ];
    if (decoded.kind !== "request") return;
    const text = `Node ${from} passes a ${label.text} on to node ${to}, the leader.`;
    this.steps.add(explained(text, RULES.forward));
  }

  #onAppended(entries: readonly LogEntry[]): void {
    for (const entry of entries)
      this.#labels.set(`${entry.index}/${entry.term}`, labelEntry(entry));
  }
}

function eventName(cause: Cause<RaftEvent>): string {
  if (typeof cause === "string") return cause;
  return cause.type === "received" ? cause.message.type : cause.type;
}
