/** Reads server-sent events, as nodes word them. */

export interface ServerEvent {
  readonly name: string;
  readonly data: string;
}

/** The events that `text` holds whole, and what is left of it for the next call. */
export function eventsIn(text: string): {
  readonly events: readonly ServerEvent[];
  readonly rest: string;
} {
  const blocks = text.split("\n\n");
  const rest = blocks.pop() ?? "";
  const events = blocks.map((block) => ({
    name: fieldOf(block, "event"),
    data: fieldOf(block, "data"),
  }));
  return { events, rest };
}

const fieldOf = (block: string, name: string): string =>
  block
    .split("\n")
    .find((line) => line.startsWith(`${name}: `))
    ?.slice(name.length + 2) ?? "";
