/** Watches as server-sent events: one a revision, whose `id` says where any node can go on. */
import { overloaded } from "../../model/errors";
import { WATCH_STREAM_BYTES_MAX, WATCH_STREAMS_MAX } from "../../model/limits";
import type { Watch, WatchMessage } from "../../model/watch";
import { changeJson, keyValueJson } from "../keys/json";

interface WatchStreamOptions<Message> {
  /** Begins the watch. Its errors are those of the request. */
  begin(sink: (message: Message) => boolean): Promise<Watch>;
  encode(message: Message): Uint8Array;
}

/** The streams of one node. */
export class WatchStreams {
  #open = 0;

  /**
   * Sends what a watch tells while the client reads. Of a slow client no more is queued than
   * `WATCH_STREAM_BYTES_MAX` and one message: the watch itself remembers how far it has come.
   */
  async open<Message extends { readonly kind: string }>({
    begin,
    encode,
  }: WatchStreamOptions<Message>): Promise<ReadableStream<Uint8Array>> {
    if (this.#open >= WATCH_STREAMS_MAX) {
      throw overloaded(`${WATCH_STREAMS_MAX} streams watch this node already`, null);
    }
    this.#open++;
    let controller: ReadableStreamDefaultController<Uint8Array> | null = null;
    let watch: Watch | null = null;
    const end = () => {
      if (controller !== null) this.#open--;
      controller = null;
      watch?.cancel();
    };
    const body = new ReadableStream<Uint8Array>(
      {
        start: (started) => {
          controller = started;
        },
        pull: () => watch?.resume(),
        cancel: end,
      },
      new ByteLengthQueuingStrategy({ highWaterMark: WATCH_STREAM_BYTES_MAX }),
    );
    try {
      watch = await begin((message) => {
        const sink = controller;
        if (sink === null) return false;
        if (message.kind === "end") end();
        sink.enqueue(encode(message));
        if (message.kind === "end") sink.close();
        return (sink.desiredSize ?? 0) > 0;
      });
    } catch (error) {
      end();
      throw error;
    }
    return body;
  }
}

/** A message to many watches is the same object for all of them, and is worded once. */
const known = new WeakMap<WatchMessage, Uint8Array>();
const encoder = new TextEncoder();

export function encodedMessage(message: WatchMessage, wantsPrevious = false): Uint8Array {
  const bytes = known.get(message) ?? encoder.encode(textOf(message, wantsPrevious));
  known.set(message, bytes);
  return bytes;
}

function textOf(message: WatchMessage, wantsPrevious: boolean): string {
  switch (message.kind) {
    case "changes": {
      const { changes, more, revision } = message;
      const events = changes.map(({ item, key, previous }) => {
        const change = changeJson(key, item, revision);
        if (!wantsPrevious) return change;
        return `${change.slice(0, -1)},"previous":${previous && keyValueJson(previous)}}`;
      });
      // Without an id before the last part, a client that resumes gets the whole revision again.
      const id = more ? "" : `id: ${revision}\n`;
      const rest = more ? ',"more":true' : "";
      const data = `{"revision":${revision},"events":[${events.join(",")}]${rest}}`;
      return `${id}event: change\ndata: ${data}\n\n`;
    }
    case "progress": {
      const { revision } = message;
      return `id: ${revision}\nevent: progress\ndata: {"revision":${revision}}\n\n`;
    }
    case "end":
      return `event: end\ndata: ${endJson(message)}\n\n`;
  }
}

function endJson(message: Extract<WatchMessage, { kind: "end" }>): string {
  const { reason: code } = message;
  switch (code) {
    case "compacted": {
      const { compactedRevision } = message;
      const says = `what comes next is not kept: begin from revision ${compactedRevision} or later`;
      return JSON.stringify({ code, says, compacted_revision: compactedRevision });
    }
    case "too_slow":
      return JSON.stringify({ code, says: "nothing was taken for too long; begin again" });
    case "lagging":
      return JSON.stringify({ code, says: "this node lags behind the leader; use another node" });
    case "forbidden":
      return JSON.stringify({
        code,
        says: "the right to read this has ended, or accounts are needed now: begin again",
      });
    case "shutting_down":
      return JSON.stringify({ code, says: "this node is shutting down; ask another" });
  }
}
