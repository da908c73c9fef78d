/** Time source and scheduler. It is real in production and virtual in the simulator. */
export interface Clock {
  /** Monotonic time in milliseconds, from an arbitrary origin. */
  nowMs(): number;
  /** Milliseconds since the Unix epoch. It can jump, so safety never depends on it. */
  wallMs(): number;
  setTimeout(callback: () => void, delayMs: number): unknown;
  clearTimeout(handle: unknown): void;
  /** Runs `callback` in the next turn of the event loop, after pending events. */
  defer(callback: () => void): void;
}
