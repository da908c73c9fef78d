/** Appends one line for each audit record to `--audit-log`. A request never waits for the file. */
import { constants, openSync } from "node:fs";
import type { Audit } from "../../api/service/service";
import { escapeControls } from "../../base/control-characters";
import type { NodeId } from "../../model/types";
import { bunClock } from "../../platform/clock";
import { Dependency } from "../../platform/outside/dependency";
import { badFlag } from "../config/flags";
import { describeFatalError } from "../process/exit";
import { WAITING_BYTES_MAX } from "../process/log-stream";

/** Only a write that takes this long loses lines. Otherwise long keys could evade the log. */
const STALL_MS = 1_000;
const FLUSH_POLL_MS = 10;
const LINE_END = Buffer.from("\n");

export class AuditLog {
  readonly #file: Dependency;
  readonly #descriptor: number;
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #isWriting = false;
  /** Whether the file ends with a partly written line. */
  #isWithinLine = false;

  /** Only its owner can read a new file. Throws `bad_flag`, as for a pipe without a reader. */
  constructor(
    path: string,
    private readonly node: NodeId,
  ) {
    const { O_APPEND, O_CREAT, O_NONBLOCK, O_WRONLY } = constants;
    this.#file = new Dependency(`the audit log ${path}`, "its lines are delayed or dropped");
    try {
      this.#descriptor = openSync(path, O_APPEND | O_CREAT | O_NONBLOCK | O_WRONLY, 0o600);
    } catch (error) {
      throw badFlag(`--audit-log ${path} cannot be written: ${describeFatalError(error)}`);
    }
  }

  readonly record: Audit = (record) => {
    if (this.#waitingBytes >= WAITING_BYTES_MAX && this.#file.blockedMs >= STALL_MS) return;
    const time = new Date(bunClock.wallMs()).toISOString();
    const json = JSON.stringify({ time, node: this.node, ...record });
    const line = Buffer.from(`${escapeControls(json)}\n`);
    this.#waiting.push(line);
    this.#waitingBytes += line.length;
    if (!this.#isWriting) void this.#writeAll();
  };

  /** Waits until all lines are written, or until a write stalls. */
  async flush(): Promise<void> {
    while (this.#isWriting && this.#file.blockedMs < STALL_MS) await Bun.sleep(FLUSH_POLL_MS);
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true;
    while (this.#waiting.length > 0) {
      const bytes = Buffer.concat(
        this.#isWithinLine ? [LINE_END, ...this.#waiting] : this.#waiting,
      );
      this.#waiting = [];
      this.#waitingBytes = 0;
      // What cannot be written, as on a full disk, is dropped.
      const written = await this.#file.call("append", this.#descriptor, bytes).catch(() => 0);
      if (written > 0) this.#isWithinLine = bytes[written - 1] !== LINE_END[0];
    }
    this.#isWriting = false;
  }
}
