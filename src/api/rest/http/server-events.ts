/** Formats server-sent events, as specified by the WHATWG HTML standard. */

export const EVENT_STREAM = "text/event-stream";
/** Without a charset, some HTTP libraries decode text as Latin-1. */
const CONTENT_TYPE = `${EVENT_STREAM}; charset=utf-8`;
/** Reply options for an event stream. The header stops nginx from buffering it. */
export const EVENTS = { type: CONTENT_TYPE, headers: { "X-Accel-Buffering": "no" } } as const;

/** A comment. Without the blank line, parsers that skip its whole block would lose an event. */
export const HEARTBEAT = ": beat\n\n";

/** JSON allows these characters in strings, but Python splits lines at them. */
const escapeLineBreaks = (json: string): string =>
  json.replace(
    /[\x85\u2028\u2029]/g,
    (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );

/** Formats an event. `json` must be one line. A client that reconnects sends its last `id`. */
export const eventText = (event: string, json: string, id?: number): string =>
  `${id === undefined ? "" : `id: ${id}\n`}event: ${event}\ndata: ${escapeLineBreaks(json)}\n\n`;

/** Formats the final event of a stream that the node closes. */
export const endEventText = (reason: { readonly code: string; readonly says: string }): string =>
  eventText("end", JSON.stringify(reason));
