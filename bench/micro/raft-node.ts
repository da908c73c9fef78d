/** One Raft machine in a three-node cluster whose other members are scripted. */

import { defaultLimits } from "../../src/actors/limits";
import { RaftHost } from "../../src/actors/raft/raft-host";
import type { Clock } from "../../src/actors/runtime/clock";
import { emptyLogShape } from "../../src/machines/raft/log-shape";
import { raftMachine } from "../../src/machines/raft/raft.machine";
import type { RaftMessage } from "../../src/model/messages";
import {
  diskId,
  incarnation,
  initialConfiguration,
  logIndex,
  nodeId,
  term,
} from "../../src/model/types";

const PEERS = [2, 3] as const;
const peerDiskId = (id: number) => diskId(`disk-${id}`);
const configuration = initialConfiguration(
  [1, ...PEERS].map((id) => ({
    id: nodeId(id),
    peerAddress: `127.0.0.1:908${id}`,
    diskId: peerDiskId(id),
  })),
);

/** A clock that advances only when `fire` is called. */
class ManualClock implements Clock {
  readonly #dueMs = new Map<() => void, number>();
  #nowMs = 0;
  nowMs = () => this.#nowMs;
  wallMs = () => this.#nowMs;
  setTimeout = (callback: () => void, delayMs: number): unknown => {
    this.#dueMs.set(callback, this.#nowMs + delayMs);
    return callback;
  };
  clearTimeout = (handle: unknown): void => {
    this.#dueMs.delete(handle as () => void);
  };
  defer = (callback: () => void): void => callback();

  /** Fires all pending timers. */
  fire(): void {
    for (const [callback, dueMs] of [...this.#dueMs]) {
      this.#nowMs = Math.max(this.#nowMs, dueMs);
      if (this.#dueMs.delete(callback)) callback();
    }
  }
}

export class RaftNode {
  readonly #clock = new ManualClock();
  readonly #host: RaftHost;
  #term = 0;

  constructor() {
    this.#host = new RaftHost({
      clock: this.#clock,
      machine: raftMachine,
      input: {
        id: nodeId(1),
        diskId: peerDiskId(1),
        peerAddress: null,
        timing: { electionTimeoutMs: 500, heartbeatIntervalMs: 100 },
        window: defaultLimits.window,
        seed: "micro",
        hardState: { term: term(0), votedFor: null },
        log: emptyLogShape,
        configurations: [{ index: logIndex(0), configuration }],
        commitIndex: logIndex(0),
        lostEntries: null,
        snapshot: null,
      },
      watch: { raft: () => null, compaction() {}, connection() {}, acceptance() {} },
      runEffect: () => {},
      onConfigurations: () => {},
      onRoleChanged: (after) => {
        this.#term = after.term;
      },
      onFailure: (error) => {
        throw error;
      },
    });
    this.#host.start();
    for (const peer of PEERS) {
      this.#host.step({
        type: "peer.met",
        peer: nodeId(peer),
        incarnation: incarnation(1),
        diskId: peerDiskId(peer),
        lastLogIndex: logIndex(0),
        lastLogTerm: term(0),
        peerAddress: null,
      });
    }
  }

  /** Wins an election. The log then contains an entry of the new term. */
  lead(): this {
    while (this.#host.roleStatus.state !== "preCandidate") this.#clock.fire();
    this.receive(2, { type: "PreVoteReply", term: term(1), granted: true });
    this.#host.step({
      type: "hardState.durable",
      hardState: { term: term(1), votedFor: nodeId(1) },
    });
    this.receive(2, { type: "RequestVoteReply", term: term(1), granted: true });
    if (this.#host.role !== "Leader") throw new Error("it was not elected");
    this.written(1);
    for (const peer of PEERS) this.acknowledge(peer, 1);
    if (!this.#host.isServing) throw new Error("it does not serve");
    return this;
  }

  get commitIndex(): number {
    return this.#host.context.commitIndex;
  }

  propose(commands: readonly Uint8Array[]): void {
    this.#host.step({ type: "client.proposed", commands });
  }

  /** Reports the local log as durable up to `lastIndex`. */
  written(lastIndex: number): void {
    this.#host.step({ type: "log.durable", lastIndex: logIndex(lastIndex), generation: 0 });
  }

  /** Delivers a peer's acknowledgment up to `lastIndex`. */
  acknowledge(peer: number, lastIndex: number): void {
    this.receive(peer, {
      type: "AppendEntriesReply",
      term: term(this.#term),
      round: 0,
      accepted: true,
      matchIndex: logIndex(lastIndex),
      counts: true,
    });
  }

  receive(peer: number, message: RaftMessage): void {
    this.#host.step({
      type: "received",
      from: nodeId(peer),
      incarnation: incarnation(1),
      diskId: peerDiskId(peer),
      message,
    });
  }
}
