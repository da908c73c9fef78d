/**
 * The output of `export`. A file has no end marker, so its last record gets its closing brace only
 * when the export has finished. `import` thus refuses a part of an export.
 */
import type { KeyValue } from "../../../client/index";
import type { Terminal } from "../terminal";
import { formatRecord } from "./records";

const RECORD_END = "}\n";

export class ExportOutput {
  /** The end of the last record, which has not been written. */
  #withheld = "";

  constructor(private readonly terminal: Terminal) {}

  async write(items: readonly KeyValue[]): Promise<void> {
    if (items.length === 0) return;
    const text = this.#withheld + items.map(formatRecord).join("");
    // On a terminal, a message would appear in the middle of the last record.
    this.#withheld = this.terminal.isInteractive ? "" : RECORD_END;
    await this.terminal.write(text.slice(0, text.length - this.#withheld.length));
  }

  async finish(): Promise<void> {
    if (this.#withheld !== "") await this.terminal.write(this.#withheld);
  }

  /** Starts a record if there is none yet, because an empty file is a valid export. */
  async abandon(): Promise<void> {
    if (this.#withheld === "" && !this.terminal.isInteractive) await this.terminal.write("{\n");
  }
}
