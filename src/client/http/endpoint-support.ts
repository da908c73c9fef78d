/** Remembers which routes an endpoint lacks, because it is an older node or behind a proxy. */
import { BATCH_RECHECK_MS, STREAMS_RECHECK_MS } from "../model/limits";
import type { Timers } from "./runtime";

/** The features that have a fallback, and how long it is used before the next try. */
const RECHECK_MS = {
  batches: BATCH_RECHECK_MS,
  orderedWrites: BATCH_RECHECK_MS,
  sharedStreams: STREAMS_RECHECK_MS,
} as const;

const SUSPECTED_MS = 1_000;

export type Feature = keyof typeof RECHECK_MS;

/** What is known about one feature of one endpoint. */
export class FeatureSupport {
  /** Whether the endpoint has served the feature since it last lacked it. */
  isConfirmed = false;
  /** Whether a request has timed out before the feature was confirmed. */
  isInDoubt = false;
  /** Whether it counts as missing only because one connection has broken. */
  isSuspected = false;
  /** Whether its requests get no response. Trying them then costs more than a quick refusal. */
  isBlocked = false;
  private recheckAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly timers: Timers,
    private readonly recheckMs: number,
  ) {}

  get isMissing(): boolean {
    return !this.isConfirmed && this.timers.nowMs() < this.recheckAtMs;
  }

  record(isSupported: boolean, isBlocked = false): void {
    this.isBlocked = isBlocked;
    this.isConfirmed = isSupported;
    this.isInDoubt = false;
    this.isSuspected = false;
    this.recheckAtMs = this.timers.nowMs() + (isSupported ? 0 : this.recheckMs);
  }

  /** Uses the fallback only briefly, because the node may just have been restarted. */
  suspect(): void {
    this.isSuspected = true;
    this.recheckAtMs = this.timers.nowMs() + SUSPECTED_MS;
  }
}

export class EndpointSupport {
  private readonly endpoints = new Map<string, Partial<Record<Feature, FeatureSupport>>>();

  constructor(private readonly timers: Timers) {}

  of(endpoint: string, feature: Feature): FeatureSupport {
    const features = this.endpoints.get(endpoint);
    const known = features?.[feature];
    if (known !== undefined) return known;
    const support = new FeatureSupport(this.timers, RECHECK_MS[feature]);
    this.endpoints.set(endpoint, { ...features, [feature]: support });
    return support;
  }
}
