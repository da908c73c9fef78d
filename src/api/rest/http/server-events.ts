/** Formats server-sent events, as specified by the WHATWG HTML standard. */

export const EVENT_STREAM = "text/event-stream";
/** Without a charset, some HTTP libraries decode text as Latin-1. */
const CONTENT_TYPE = `${EVENT_STREAM}; charset=utf-8`;
/** Reply options for an event stream. The header stops nginx from buffering it. */
export const EVENTS = { type: CONTENT_TYPE, headers: { "X-Accel-Buffering": "no" } } as const;

/** A comment. Without the blank line, parsers that skip its whole block would lose an event. */
export const HEARTBEAT = ": beat\n\n";

/** Formats an event. `json` must be one line. A client that reconnects sends its last `id`. */
export const eventText = (event: string, json: string, id?: number): string =>
  `${id === undefined ? "" : `id: ${id}\n`}event: ${event}\ndata: ${json}\n\n`;

/** Formats the final event of a stream that the node closes. */
export const endEventText = (reason: { readonly code: string; readonly says: string }): string =>
  eventText("end", JSON.stringify(reason));
