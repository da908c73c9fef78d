/** Formats server-sent events, as specified by the WHATWG HTML standard. */

export const EVENT_STREAM = "text/event-stream";
/** Reply options for an event stream. The header stops nginx from buffering it. */
export const EVENTS = { type: EVENT_STREAM, headers: { "X-Accel-Buffering": "no" } } as const;

/** A comment line, which clients ignore. */
export const HEARTBEAT = ": beat\n\n";

/** Formats an event. `json` must be one line. A client that reconnects sends its last `id`. */
export const eventText = (event: string, json: string, id?: number): string =>
  `${id === undefined ? "" : `id: ${id}\n`}event: ${event}\ndata: ${json}\n\n`;

/** Formats the final event of a stream that the node closes. */
export const endEventText = (reason: { readonly code: string; readonly says: string }): string =>
  eventText("end", JSON.stringify(reason));
