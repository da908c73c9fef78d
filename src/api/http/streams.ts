/** Bodies that are made while they are sent: large answers in pieces, and server-sent events. */
import { endIfAssertionFailed } from "../../base/assert";
import type { Said, Subscription } from "../../observe/watchers";

let lastTurn: Promise<void> = Promise.resolve();

/**
 * Resolves in a later turn of the event loop, a different one for each caller. Sockets and timers,
 * such as those of heartbeats, are served in between.
 */
export function nextTurn(): Promise<void> {
  lastTurn = lastTurn.then(() => new Promise((resume) => setImmediate(resume)));
  return lastTurn;
}

export interface Pieces {
  readonly pieces: Iterator<Uint8Array>;
  /** Called once, after the last piece or when the client has gone. */
  readonly release: () => void;
}

/** Makes each piece when the client has taken the one before, each in its own turn. */
export function pieceStream({ pieces, release }: Pieces): ReadableStream<Uint8Array> {
  let isOver = false;
  const end = () => {
    isOver = true;
    release();
  };
  return new ReadableStream({
    async pull(controller) {
      await nextTurn();
      // The client may have gone meanwhile.
      if (isOver) return;
      let isMore = false;
      try {
        const next = pieces.next();
        if (next.done) controller.close();
        else controller.enqueue(next.value);
        isMore = !next.done;
      } catch (error) {
        endIfAssertionFailed(error);
        throw error;
      } finally {
        // After an error, too: the stream then calls `cancel` no more.
        if (!isMore) end();
      }
    },
    cancel: end,
  });
}

export const EVENT_STREAM = "text/event-stream";
/** Of an answer that streams events. The header has nginx pass them on without gathering them. */
export const EVENTS = { type: EVENT_STREAM, headers: { "X-Accel-Buffering": "no" } } as const;

const REVOKED = { kind: "end", code: "forbidden", says: "the account has ended" } as const;

/** A comment, which readers skip. */
const SIGN_OF_LIFE = ": beat\n\n";

/**
 * Sends the events of a subscription while the client reads and is allowed to. A slow client fills
 * no queue here, because the subscription remembers its position.
 */
export function eventStream(
  subscribe: (onNews: () => void) => Subscription,
  whileAllowed: (end: () => void) => () => void,
): ReadableStream<Uint8Array> {
  const encoder = new TextEncoder();
  let controller: ReadableStreamDefaultController<Uint8Array> | null = null;
  let stopLooking = () => {};
  const end = () => {
    controller = null;
    subscription.cancel();
    stopLooking();
  };
  /** Returns whether anything was sent. */
  const send = (): boolean => {
    if (controller === null) return false;
    // A client that has stopped reading is sent the end all the same, which frees its place.
    if ((controller.desiredSize ?? 0) <= 0 && !subscription.isLost) return false;
    const said = subscription.take();
    if (said.length === 0) return false;
    const sink = controller;
    const isLast = said.at(-1)?.kind === "end";
    // Before `enqueue`, because a waiting reader takes the text at once and asks for more.
    if (isLast) end();
    sink.enqueue(encoder.encode(said.map(textOf).join("")));
    if (isLast) sink.close();
    return true;
  };
  const subscription = subscribe(send);
  stopLooking = whileAllowed(() => {
    const sink = controller;
    end();
    sink?.enqueue(encoder.encode(textOf(REVOKED)));
    sink?.close();
  });
  return new ReadableStream<Uint8Array>({
    start(started) {
      controller = started;
      // Headers are sent with the first byte of the body, so a quiet node must send one at once.
      if (!send()) started.enqueue(encoder.encode(SIGN_OF_LIFE));
    },
    pull: () => {
      send();
    },
    cancel: end,
  });
}

function textOf(said: Said): string {
  switch (said.kind) {
    case "beat":
      return SIGN_OF_LIFE;
    case "end":
      return `event: end\ndata: ${JSON.stringify({ code: said.code, says: said.says })}\n\n`;
    case "event": {
      const id = said.id === undefined ? "" : `id: ${said.id}\n`;
      return `${id}event: ${said.event}\ndata: ${said.data}\n\n`;
    }
  }
}
