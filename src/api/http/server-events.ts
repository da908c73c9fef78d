/** The text of server-sent events. Source: WHATWG HTML, "Server-sent events". */

export const EVENT_STREAM = "text/event-stream";
/** Reply options for an event stream. The header stops nginx from buffering it. */
export const EVENTS = { type: EVENT_STREAM, headers: { "X-Accel-Buffering": "no" } } as const;

/** A comment, which readers skip. */
export const HEARTBEAT = ": beat\n\n";

/** `json` must be a single line. A client that reconnects sends its last `id`. */
export const eventText = (event: string, json: string, id?: number): string =>
  `${id === undefined ? "" : `id: ${id}\n`}event: ${event}\ndata: ${json}\n\n`;

/** The last event of a stream that the node ends. */
export const endEventText = (reason: { readonly code: string; readonly says: string }): string =>
  eventText("end", JSON.stringify(reason));
