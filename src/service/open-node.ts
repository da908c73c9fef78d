/** What every caller may know of a node: how it is, and nothing of what it holds. */
import type { Holdings, Metric, NodeHandle, NodeVitals } from "../actors/node-handle";
import type { Address } from "../model/types";

export class OpenNode {
  constructor(protected readonly node: NodeHandle) {}

  get access() {
    return this.node.access;
  }
  get leaderJudgesOperators(): boolean {
    return this.node.leaderJudgesOperators;
  }
  get peerSessionKeys(): readonly (string | null)[] {
    return this.node.peerSessionKeys;
  }
  get hasHistory(): boolean {
    return this.node.hasHistory;
  }
  get admitsWrites(): boolean {
    return this.node.admitsWrites;
  }
  get leaving(): boolean {
    return this.node.leaving;
  }
  get stopping(): boolean {
    return this.node.stopping;
  }
  get electionTimeoutMs(): number {
    return this.node.electionTimeoutMs;
  }
  get isCaughtUp(): boolean {
    return this.node.isCaughtUp;
  }
  vitals(): NodeVitals {
    return this.node.vitals();
  }
  holdings(): Holdings {
    return this.node.holdings();
  }
  unreadiness(): string | null {
    return this.node.unreadiness();
  }
  metrics(): readonly Metric[] {
    return this.node.metrics();
  }
  announcedApiAddresses(): readonly Address[] {
    return this.node.announcedApiAddresses();
  }
  catchUp(timeoutMs: number): Promise<void> {
    return this.node.catchUp(timeoutMs);
  }
  onAccessChanged(listener: () => void): () => void {
    return this.node.onAccessChanged(listener);
  }
  awaitAdmission(timeoutMs: number): Promise<void> {
    return this.node.awaitAdmission(timeoutMs);
  }
  awaitMemory(bytes: number, timeoutMs: number): Promise<() => void> {
    return this.node.awaitMemory(bytes, timeoutMs);
  }
}
