/** Formats log lines as text or JSON: time, level, node, message and further fields. */

import type { LogFacts, Logger, LogLevel } from "../actors/runtime/logger";
import { escapeControls } from "../base/control-characters";
import type { NodeId } from "../model/types";

const severity: Readonly<Record<LogLevel, number>> = { debug: 0, info: 1, warn: 2, error: 3 };

export const LOG_FORMATS = ["text", "json"] as const;
export type LogFormat = (typeof LOG_FORMATS)[number];

export interface LogLinesOptions {
  /** The node's name or id, or null while that is unknown. */
  readonly node: NodeId | string | null;
  /** The default is `text`. */
  readonly format?: LogFormat;
  readonly level: LogLevel;
  /** Wall time in ms since the epoch. */
  wallMs(): number;
  /** Returns false if the line was dropped. */
  write(line: string): boolean;
}

/**
 * Creates a logger that writes one line for each message at or above `level`. If lines are dropped,
 * the next successful write reports how many.
 */
export function logLines({ format, level, node, wallMs, write }: LogLinesOptions): Logger {
  const formatLine = (messageLevel: LogLevel, message: string, facts: LogFacts): string => {
    const time = new Date(wallMs()).toISOString();
    if (format === "json") {
      const head = { time, level: messageLevel, node, message };
      // A fact such as the cluster's `level` must not replace a field that every line has.
      const renamed = Object.entries(facts).map(([name, value]) => [
        name in head ? `fact_${name}` : name,
        value,
      ]);
      return `${escapeControls(JSON.stringify({ ...head, ...Object.fromEntries(renamed) }))}\n`;
    }
    const text = escapeControls(message + formatFacts(facts));
    return `${time} ${messageLevel.padEnd(5)} node=${node ?? "-"} ${text}\n`;
  };
  let lost = 0;
  return (messageLevel, message, facts = {}) => {
    if (severity[messageLevel] < severity[level]) return;
    const notice =
      lost > 0 ? formatLine("warn", "lines of this log were lost", { lines: lost }) : "";
    lost = write(notice + formatLine(messageLevel, message, facts)) ? 0 : lost + 1;
  };
}

function formatFacts(facts: LogFacts): string {
  const pairs = Object.entries(facts).map(([name, value]) => `${name}=${formatValue(value)}`);
  return pairs.length === 0 ? "" : ` | ${pairs.join(" ")}`;
}

/** Quotes a value if a space or a special character would make the line ambiguous. */
function formatValue(value: LogFacts[string]): string {
  const text = String(value);
  return /^[\w.:/+-]+$/.test(text) ? text : JSON.stringify(text);
}
