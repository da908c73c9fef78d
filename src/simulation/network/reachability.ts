/**
 * Connectivity between nodes. A cut direction drops traffic, and a clogged one delays it. A stale
 * entry in a host's DNS cache fails only the connections that this host opens.
 */
import type { NodeId } from "../../model/types";
import type { VirtualClock } from "../runtime/virtual-clock";

/** Resolution of the virtual clock. */
const TICK_MS = 0.001;

export class Reachability {
  /** Cut directions, encoded as `from * 1000 + to`. */
  readonly #cut = new Set<number>();
  /** The virtual time at which each clog clears. */
  readonly #cloggedUntil = new Map<number, number>();
  /** The virtual time at which each stale DNS entry expires. */
  readonly #staleUntil = new Map<number, number>();

  constructor(readonly clock: VirtualClock) {}

  isCut(from: NodeId, to: NodeId): boolean {
    return this.#cut.has(directionKey(from, to));
  }

  /** Silently drops all traffic in the direction `from → to`. */
  cut(from: NodeId, to: NodeId): void {
    this.#cut.add(directionKey(from, to));
  }

  /** Removes all cuts, clogs and stale DNS entries. */
  heal(): void {
    this.#staleUntil.clear();
    this.#cut.clear();
    this.#cloggedUntil.clear();
  }

  healBetween(a: NodeId, b: NodeId): void {
    this.#cut.delete(directionKey(a, b));
    this.#cut.delete(directionKey(b, a));
  }

  /** Cuts both directions between every pair that is not in one group. */
  partition(groups: readonly (readonly NodeId[])[]): void {
    this.heal();
    const all = groups.flat();
    for (const a of all) {
      for (const b of all) {
        const isTogether = groups.some((group) => group.includes(a) && group.includes(b));
        if (a !== b && !isTogether) this.cut(a, b);
      }
    }
  }

  /** Makes the DNS cache of `from` return a former IP address of `to` for `ms`. */
  cacheStaleAddress(from: NodeId, to: NodeId, ms: number): void {
    this.#staleUntil.set(directionKey(from, to), this.clock.nowMs + ms);
  }

  hasStaleAddress(from: NodeId, to: NodeId): boolean {
    return this.clock.nowMs < (this.#staleUntil.get(directionKey(from, to)) ?? 0);
  }

  /** Holds back traffic in the direction `from → to` for `ms`. */
  clog(from: NodeId, to: NodeId, ms: number): void {
    this.#cloggedUntil.set(directionKey(from, to), this.clock.nowMs + ms);
  }

  /** Returns the remaining time of a clog, rounded to clock ticks, or 0. */
  clogMs(from: NodeId, to: NodeId): number {
    const leftMs = (this.#cloggedUntil.get(directionKey(from, to)) ?? 0) - this.clock.nowMs;
    // A remainder below one tick is a rounding error. Waiting for it would loop forever.
    return Math.max(0, Math.round(leftMs / TICK_MS) * TICK_MS);
  }
}

const directionKey = (from: NodeId, to: NodeId): number => from * 1000 + to;
