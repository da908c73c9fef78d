/** An independent model of client sessions, written from `docs/reference/api.md`. */
import type { SessionLimits } from "../../../src/store/kv/idempotency";

interface ModelSession {
  readonly id: string;
  readonly owner: string | null;
  usedAtMs: number;
  useNumber: number;
  /** Every write that the session has executed, in order. */
  readonly writes: (SlotWrite & {
    readonly asked: string;
    readonly answer: string;
    readonly owner: string | null;
  })[];
}

interface SlotWrite {
  readonly id: string;
  readonly slot: number;
  readonly sequence: number;
}

/** Returns null for an ordinary idempotency key. */
export function slotWriteOf(key: string): SlotWrite | null {
  const [, id, slot, sequence] = /^(bs1-[^.]+)\.(\d+)\.(\d+)$/.exec(key) ?? [];
  return id !== undefined ? { id, slot: Number(slot), sequence: Number(sequence) } : null;
}

export class SessionModel {
  readonly #limits: SessionLimits;
  /** Least recently used first. */
  #sessions: ModelSession[] = [];
  #uses = 0;

  constructor(limits: SessionLimits) {
    this.#limits = limits;
  }

  get size(): number {
    return this.#sessions.length;
  }

  open(id: string, owner: string | null, timeMs: number): boolean {
    if (this.#sessions.length >= this.#limits.sessionsMax) return false;
    this.#sessions.push({ id, owner, usedAtMs: timeMs, useNumber: ++this.#uses, writes: [] });
    return true;
  }

  get(id: string): ModelSession | undefined {
    return this.#sessions.find((session) => session.id === id);
  }

  record(session: ModelSession, write: ModelSession["writes"][number], timeMs: number): void {
    session.writes.push(write);
    session.usedAtMs = timeMs;
    session.useNumber = ++this.#uses;
    this.#sessions = [...this.#sessions.filter((other) => other !== session), session];
  }

  /** Removes the sessions of an account that have executed no write. */
  removeUnused(name: string): void {
    this.#sessions = this.#sessions.filter(({ owner, writes }) => owner !== name || writes.length);
    this.#uses = this.#sessions.at(-1)?.useNumber ?? 0;
  }

  /** A simulation never has more sessions than one command evicts. */
  evictIdle(timeMs: number): void {
    const { idleMsMin } = this.#limits;
    this.#sessions = this.#sessions.filter(({ usedAtMs }) => timeMs - usedAtMs <= idleMsMin);
  }

  /** Each entry expires at most one session. */
  expire(timeMs: number): void {
    const [oldest] = this.#sessions;
    if (oldest === undefined || timeMs - oldest.usedAtMs <= this.#limits.idleMsMin) return;
    if (this.#uses - oldest.useNumber >= this.#limits.newerUsesMin) this.#sessions.shift();
  }
}
