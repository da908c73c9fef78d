/**
 * Drives one Raft machine manually. Each event returns the resulting state and effects. Time is
 * virtual and does not advance between steps.
 */
import {
  type Actor,
  type ActorOptions,
  createActor,
  type InspectionEvent,
  type StateValue,
} from "xstate";
import type { LogShape } from "../../src/machines/raft/log-shape";
import { defaultWindow, type WindowLimits } from "../../src/machines/raft/progress";
import { raftMachine } from "../../src/machines/raft/raft.machine";
import type {
  LostEntries,
  RaftContext,
  RaftEffect,
  RaftEvent,
  RaftTiming,
} from "../../src/machines/raft/types";
import type { RaftMessage } from "../../src/model/messages";
import {
  type Configuration,
  type ConfigurationEntry,
  type DiskId,
  type HardState,
  incarnation,
  logIndex,
  nodeId,
  type SnapshotInfo,
  term,
} from "../../src/model/types";
import { FakeClock } from "../support/fake-clock";
import {
  type At,
  diskOf,
  hardState,
  logOf,
  preVoteReply,
  requestVoteReply,
  votersUpTo,
} from "./raft/raft-fixtures";

export interface NodeFacts {
  readonly id: number;
  /** Defaults to the disk that its id is bound to. */
  readonly diskId: DiskId;
  readonly voters: Configuration;
  readonly log: LogShape;
  readonly hardState: HardState;
  readonly commitIndex: number;
  readonly lostEntries: LostEntries | null;
  readonly snapshot: SnapshotInfo | null;
  /** Defaults to the initial configuration with all voters. */
  readonly configurations: readonly ConfigurationEntry[];
  readonly window: WindowLimits;
  readonly peerAddress: string | null;
  readonly seed: string;
  /** The machine, possibly with overridden rules. */
  readonly machine: typeof raftMachine;
  /** An XState inspector. */
  readonly inspect: (event: InspectionEvent) => void;
}

interface Greeting {
  readonly disk?: DiskId;
  readonly last?: At;
  readonly life?: number;
  /** The advertised peer address. */
  readonly address?: string | null;
}

/** The result of one event. */
export interface Step {
  /** The state path, such as `follower.leased`, `candidate` or `leader.serving`. */
  readonly state: string;
  readonly effects: readonly RaftEffect[];
}

export const timing: RaftTiming = { electionTimeoutMs: 1_000, heartbeatIntervalMs: 100 };

export class MachineDriver {
  readonly id: number;
  /** The result of starting the machine. */
  readonly began: Step;
  readonly #clock = new FakeClock();
  readonly #actor: Actor<typeof raftMachine>;
  #effects: RaftEffect[] = [];
  #failure: unknown = null;

  /** Defaults to node 1 of three, with an empty log. */
  constructor(facts: Partial<NodeFacts> = {}) {
    const { voters = votersUpTo(3), seed = "driver" } = facts;
    this.id = facts.id ?? 1;
    this.#actor = createActor(facts.machine ?? raftMachine, {
      id: `node-${this.id}`,
      ...(facts.inspect && { inspect: facts.inspect }),
      clock: this.#clock as NonNullable<ActorOptions<typeof raftMachine>["clock"]>,
      input: {
        id: nodeId(this.id),
        diskId: facts.diskId ?? diskOf(this.id),
        peerAddress: facts.peerAddress ?? null,
        timing,
        window: facts.window ?? defaultWindow,
        seed,
        hardState: facts.hardState ?? hardState(0),
        log: facts.log ?? logOf(),
        configurations: facts.configurations ?? [{ index: logIndex(0), configuration: voters }],
        commitIndex: logIndex(facts.commitIndex ?? 0),
        lostEntries: facts.lostEntries ?? null,
        snapshot: facts.snapshot ?? null,
      },
    });
    this.#actor.on("*", (effect) => this.#effects.push(effect));
    this.#actor.subscribe({
      error: (error) => {
        this.#failure = error;
      },
    });
    this.#actor.start();
    this.began = this.#step();
  }

  get context(): RaftContext {
    return this.#actor.getSnapshot().context;
  }
  get state(): string {
    return describeState(this.#actor.getSnapshot().value);
  }
  get nowMs(): number {
    return this.#clock.nowMs();
  }
  /** The peers that this node replicates its log to. */
  get replicated(): readonly number[] {
    return [...(this.context.leadership?.progress.keys() ?? [])];
  }

  /** Sends one event, and rethrows any error from the machine. */
  hear(event: RaftEvent): Step {
    this.#actor.send(event);
    return this.#step();
  }

  receive(
    from: number,
    message: RaftMessage,
    { disk = diskOf(from), life = 1 }: Omit<Greeting, "last"> = {},
  ): Step {
    return this.hear({
      type: "received",
      from: nodeId(from),
      incarnation: incarnation(life),
      diskId: disk,
      message,
    });
  }

  /** Fires the next timer. */
  timeOut(): Step {
    if (!this.#clock.fireNext()) throw new Error("no timer is set");
    return this.#step();
  }

  /** Advances time by `ms`, firing all due timers. */
  elapse(ms: number): Step {
    this.#clock.advance(ms);
    return this.#step();
  }

  /** Reports that this hard state is durable. */
  persisted(currentTerm: number, votedFor: number | null = null): Step {
    return this.hear({ type: "hardState.durable", hardState: hardState(currentTerm, votedFor) });
  }

  /** Reports that the log is durable up to `lastIndex`. */
  written(lastIndex: number, generation = this.context.generation): Step {
    return this.hear({ type: "log.durable", lastIndex: logIndex(lastIndex), generation });
  }

  /** Reports a peer's handshake. `last` is the peer's last entry. */
  meet(
    peer: number,
    { disk = diskOf(peer), last = [0, 0], life = 1, address = null }: Greeting = {},
  ): Step {
    return this.hear({
      type: "peer.met",
      peer: nodeId(peer),
      incarnation: incarnation(life),
      diskId: disk,
      lastLogIndex: logIndex(last[0]),
      lastLogTerm: term(last[1]),
      peerAddress: address,
    });
  }

  lose(peer: number): Step {
    return this.hear({ type: "peer.lost", peer: nodeId(peer) });
  }

  #step(): Step {
    if (this.#failure !== null) throw this.#failure;
    const effects = this.#effects;
    this.#effects = [];
    return { state: this.state, effects };
  }
}

function describeState(value: StateValue): string {
  if (typeof value === "string") return value;
  if (value.leader !== undefined) {
    return `leader.${value.leader}`;
  }
  return Object.entries(value)
    .map(([role, inner]) => `${role}.${inner as string}`)
    .join(" ");
}

/** Waits out lease and election timeout. */
export function preCampaign(node: MachineDriver): Step {
  for (;;) {
    const step = node.timeOut();
    if (step.state === "preCandidate") return step;
  }
}

/** The peers that, with the node itself, are a majority of its voters. */
const supporters = (node: MachineDriver): readonly number[] => {
  const voters = node.context.configurations.at(-1)?.configuration.voters ?? [];
  const peers = voters.map(({ id }) => id as number).filter((id) => id !== node.id);
  return peers.slice(0, Math.floor(voters.length / 2));
};

/** Makes a follower a candidate by granting it a majority of pre-votes. */
export function campaign(node: MachineDriver): Step {
  const nextTerm = node.context.currentTerm + 1;
  let step = preCampaign(node);
  for (const peer of supporters(node)) step = node.receive(peer, preVoteReply(nextTerm, true));
  return step;
}

/** Makes a follower leader by persisting its own vote and granting it a majority. */
export function elect(node: MachineDriver): Step {
  let step = campaign(node);
  const { currentTerm } = node.context;
  step = node.persisted(currentTerm, node.id);
  for (const peer of supporters(node))
    step = node.receive(peer, requestVoteReply(currentTerm, true));
  return step;
}
