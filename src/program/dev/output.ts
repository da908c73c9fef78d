/** Formats what a local cluster prints. */
const COLOURS = ["cyan", "magenta", "yellow", "green", "blue"] as const;

/** Prefixes a line of a node's output with its name, and shortens it on a terminal. */
export function labelLine(id: number, line: string): string {
  const { columns, isTTY } = process.stdout;
  const name = `n${id}`;
  if (!isTTY) return `[${name}] ${line}\n`;
  const colour = Bun.color(COLOURS[(id - 1) % COLOURS.length] ?? "cyan", "ansi-16") ?? "";
  return `${colour}${name}\u001b[0m ${shortLine(line, columns - name.length - 1)}\n`;
}

/**
 * Shortens a log line to its time and message, truncated to `columns` if that is positive. A
 * terminal of unknown size reports a width of 0.
 */
export function shortLine(line: string, columns: number): string {
  const [, time, level, message] = /^(\S+T\S+Z) (\w+) +node=\d+ (.*)$/.exec(line) ?? [];
  if (time === undefined || message === undefined) return line;
  const clock = new Date(time).toTimeString().slice(0, 8);
  // Warnings are not truncated, because they end with advice for the operator.
  if (level !== "info") return `${clock} ${level}: ${message}`;
  const text = `${clock} ${message.split(" | ", 1)[0]}`;
  return columns > 0 && text.length > columns ? `${text.slice(0, columns - 1)}…` : text;
}
