/**
 * The pause before broken watches reopen. Its length is random, so that the clients of a failed
 * node do not all return at once. The watches of one client share it, and then go to the same
 * endpoint, so that one connection can carry them all.
 */
import type { Endpoints } from "../http/endpoints";
import type { ClientRuntime } from "../http/runtime";
import { onAbort } from "../http/signals";
import { reopenDelayMs } from "./retry-loop";

export interface BrokenStream {
  /** Its own rotation, which has already moved past `failedEndpoint`. */
  readonly endpoints: Endpoints;
  /** Where it broke, or null if it could not be opened anywhere. */
  readonly failedEndpoint: string | null;
}

export class Reopenings {
  private readonly waiting = new Map<BrokenStream, (isShared: boolean) => void>();
  private cancelTimer = () => {};

  constructor(private readonly runtime: ClientRuntime) {}

  /** Resolves to whether other streams reopen with this one. An abort ends the wait. */
  async wait(stream: BrokenStream, signal: AbortSignal | undefined): Promise<boolean> {
    const { runtime, waiting } = this;
    if (signal?.aborted) return false;
    if (waiting.size === 0)
      this.cancelTimer = runtime.after(reopenDelayMs(runtime), () => this.end());
    return new Promise((resolve) => {
      const resume = (isShared: boolean) => {
        stopListening();
        waiting.delete(stream);
        if (waiting.size === 0) this.cancelTimer();
        resolve(isShared);
      };
      const stopListening = onAbort(runtime, signal, () => resume(false));
      waiting.set(stream, resume);
    });
  }

  private end(): void {
    const streams = [...this.waiting.keys()];
    const endpoint = this.chooseEndpoint(streams);
    for (const [{ endpoints }, resume] of this.waiting) {
      endpoints.moveTo(endpoint ?? endpoints.current);
      resume(streams.length > 1);
    }
  }

  /** Never leads a stream back to a node that it has just left, because that one may be frozen. */
  private chooseEndpoint(streams: readonly BrokenStream[]): string | undefined {
    const failed = new Set(streams.map(({ failedEndpoint }) => failedEndpoint));
    return streams[0]?.endpoints.inOrder.find((endpoint) => !failed.has(endpoint));
  }
}
