/** One Redis server that syncs its log before every response. It does not replicate. */
import { join } from "node:path";
import { eventually } from "../../test/cluster/harness/deadline";
import { freePort } from "../../test/cluster/harness/ports";
import { Daemon } from "./daemon";
import type { Peer } from "./peer";

const READY_MS = 30_000;

export class Redis implements Peer {
  readonly #port = freePort();
  readonly url = `redis://127.0.0.1:${this.#port}`;
  readonly #daemon: Daemon;

  constructor(folder: string) {
    const command = [
      ...["redis-server", "--bind", "127.0.0.1", "--port", `${this.#port}`, "--dir", folder],
      ...["--appendonly", "yes", "--appendfsync", "always"],
    ];
    this.#daemon = new Daemon({ name: "redis", command, logFile: join(folder, "redis.log") });
  }

  get pids(): readonly number[] {
    return [this.#daemon.pid];
  }

  async start(): Promise<void> {
    this.#daemon.start();
    await eventually("redis to be ready", READY_MS, () =>
      this.#daemon.logTail().match(/Ready to accept connections/),
    );
  }

  stop(): Promise<void> {
    return this.#daemon.kill();
  }

  async term(): Promise<number> {
    return 0;
  }
}
