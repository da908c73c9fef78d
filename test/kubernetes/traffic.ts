/** Writes to a release all the time, and records which clusters its pods belong to. */
import { createClient } from "../../src/client";
import { pause } from "../cluster/harness/deadline";

export interface Access {
  readonly ca: string;
  readonly token: string;
}

const WRITE_EVERY_MS = 50;
const OBSERVE_EVERY_MS = 500;
const TIMEOUT_MS = 5_000;

export class Traffic {
  readonly acknowledged: string[] = [];
  /** Every cluster ID that a ready pod has reported. */
  readonly clusterIds = new Set<string>();
  #failures = 0;
  #longestPauseMs = 0;
  #acknowledgedAtMs = performance.now();
  #isStopped = false;
  readonly #loops: Promise<void>[];

  /** `pods` holds the URLs of all pods that may exist at some time. */
  constructor(
    private readonly pods: readonly string[],
    private readonly access: Access,
  ) {
    this.#loops = [this.#write(), ...pods.map((pod) => this.#observe(pod))];
  }

  /** Returns the acknowledged keys that `pod` does not have in its own state. */
  async missingAt(pod: string): Promise<string[]> {
    const expected = [...this.acknowledged];
    const client = createClient({ endpoints: [pod], ...this.access });
    const stored = new Set<string>();
    for await (const { key, value } of client.list({ prefix: "load/" })) {
      if (value === key) stored.add(key);
    }
    return expected.filter((key) => !stored.has(key));
  }

  /** Describes the writes since the last call. */
  summarize(): string {
    const pauseMs = Math.round(this.#longestPauseMs);
    const failures = `${this.#failures} failed, longest pause ${pauseMs} ms`;
    [this.#failures, this.#longestPauseMs] = [0, 0];
    return `${this.acknowledged.length} writes acknowledged so far, ${failures}`;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }

  async #write(): Promise<void> {
    const client = createClient({ endpoints: this.pods, ...this.access });
    for (let number = 0; !this.#isStopped; number++) {
      const key = `load/${number}`;
      try {
        await client.set(key, key);
        this.acknowledged.push(key);
        const nowMs = performance.now();
        this.#longestPauseMs = Math.max(this.#longestPauseMs, nowMs - this.#acknowledgedAtMs);
        this.#acknowledgedAtMs = nowMs;
      } catch {
        this.#failures++;
      }
      await pause(WRITE_EVERY_MS);
    }
  }

  async #observe(pod: string): Promise<void> {
    while (!this.#isStopped) {
      const options = { tls: { ca: this.access.ca }, signal: AbortSignal.timeout(TIMEOUT_MS) };
      // Pods come and go.
      const response = await fetch(`${pod}/readyz`, options).catch(() => null);
      if (response?.ok) this.clusterIds.add(response.headers.get("x-balsa-cluster") ?? "none");
      await pause(OBSERVE_EVERY_MS);
    }
  }
}
