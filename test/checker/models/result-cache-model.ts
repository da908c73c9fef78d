import type { Command } from "../../../src/model/command";
import type { WriteCall } from "../../../src/simulation/cluster/write-call";
import { EXPIRED_EVICTIONS_MAX, type IdempotencyLimits } from "../../../src/store/kv/idempotency";
import { textOf } from "./txn-model";

/** The stored result of a request's first attempt. */
export interface CachedModelResult {
  readonly idempotencyKey: string;
  readonly owner: string | null;
  readonly asked: string;
  readonly answer: string;
  readonly timeMs: number;
}

/** An independent model of the results that are cached for idempotent retries. */
export class ResultCacheModel {
  readonly #limits: IdempotencyLimits;
  /** Oldest first. */
  readonly #cached: CachedModelResult[] = [];

  constructor(limits: IdempotencyLimits) {
    this.#limits = limits;
  }

  /** Oldest first. */
  get all(): readonly CachedModelResult[] {
    return this.#cached;
  }

  get(idempotencyKey: string): readonly CachedModelResult[] {
    return this.#cached.filter((kept) => kept.idempotencyKey === idempotencyKey);
  }

  add(answer: CachedModelResult): void {
    this.#cached.push(answer);
  }

  /** Evicts results that exceed the age limit. */
  evictExpired(timeMs: number): void {
    const { ageMsMin } = this.#limits;
    const expired = this.#cached.filter((kept) => timeMs - kept.timeMs > ageMsMin).length;
    this.#cached.splice(0, Math.min(expired, EXPIRED_EVICTIONS_MAX));
  }

  /** Evicts results that exceed both the age limit and the count limit. */
  evict(timeMs: number): void {
    const { ageMsMin, evictionsPerEntryMax, newerKeysMin } = this.#limits;
    for (let count = 0; count < evictionsPerEntryMax; count++) {
      const [oldest] = this.#cached;
      if (oldest === undefined || this.#cached.length <= newerKeysMin) return;
      if (timeMs - oldest.timeMs <= ageMsMin) return;
      this.#cached.shift();
    }
  }
}

export const valueText = (command: WriteCall): string =>
  command.op === "set" ? textOf(command.value) : "";

/** Identifies a request's content, without what can differ between two of its attempts. */
export const requestFingerprint = (command: Command | WriteCall): string =>
  command.op === "set" || command.op === "delete"
    ? JSON.stringify([command.op, command.key, command.condition, valueText(command)])
    : JSON.stringify(
        { ...command, idempotencyKey: null, after: undefined, jobs: undefined },
        sorted,
      );

/** A `JSON.stringify` replacer that sorts object fields. */
const sorted = (_: string, value: unknown): unknown =>
  typeof value !== "object" || value === null || Array.isArray(value)
    ? value
    : Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
