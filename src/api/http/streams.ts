/** Bodies that are made while they are sent: large answers in pieces, and server-sent events. */
import type { Clock } from "../../actors/clock";
import { utf8Bytes } from "../../base/bytes";
import { BodyWriter } from "../../base/streams";
import type { Said, Subscription } from "../../observe/watchers";
import { endEventText, eventText, HEARTBEAT } from "./server-events";

const lastTurns = new WeakMap<Clock, Promise<void>>();

/**
 * Resolves in a later turn of the event loop, a different one for each caller. Sockets and timers,
 * such as those of heartbeats, are served in between.
 */
export function nextTurn(clock: Clock): Promise<void> {
  const last = lastTurns.get(clock) ?? Promise.resolve();
  const turn = last.then(() => new Promise<void>((resume) => clock.defer(resume)));
  lastTurns.set(clock, turn);
  return turn;
}

export interface Pieces {
  readonly pieces: Iterator<Uint8Array>;
  /** Called once, after the last piece or when the client has gone. */
  readonly release: () => void;
}

/** Produces each piece when the client has taken the previous one, each in its own turn. */
export function pieceStream({ pieces, release }: Pieces, clock: Clock): ReadableStream<Uint8Array> {
  const writer: BodyWriter = new BodyWriter({
    bufferBytes: 1,
    async pull() {
      await nextTurn(clock);
      if (writer.isClosed) return;
      const next = pieces.next();
      if (next.done) writer.end();
      else writer.write(next.value);
    },
    release,
  });
  return writer.body;
}

const REVOKED = endEventText({ code: "forbidden", says: "the account has ended" });

/**
 * Sends the events of a subscription while the client reads and is allowed to. A slow client fills
 * no queue here, because the subscription remembers its position.
 */
export function eventStream(
  subscribe: (onNews: () => void) => Subscription,
  whileAllowed: (end: () => void) => () => void,
): ReadableStream<Uint8Array> {
  /** Returns whether anything was sent. */
  const send = (): boolean => {
    // A client that has stopped reading still gets the end, which frees its slot.
    if (writer.isClosed || !(writer.isWritable || subscription.isLost)) return false;
    const events = subscription.take();
    if (events.length === 0) return false;
    const bytes = utf8Bytes(events.map(textOf).join(""));
    if (events.at(-1)?.kind === "end") writer.end(bytes);
    else writer.write(bytes);
    return true;
  };
  let stopChecking = () => {};
  let isStarted = false;
  const subscription = subscribe(() => isStarted && send());
  const writer = new BodyWriter({
    bufferBytes: 1,
    pull: () => void send(),
    release() {
      subscription.cancel();
      stopChecking();
    },
  });
  isStarted = true;
  stopChecking = whileAllowed(() => writer.end(utf8Bytes(REVOKED)));
  // Headers are sent with the first byte of the body, so a quiet node must send one at once.
  if (!send()) writer.write(utf8Bytes(HEARTBEAT));
  return writer.body;
}

function textOf(said: Said): string {
  switch (said.kind) {
    case "beat":
      return HEARTBEAT;
    case "end":
      return endEventText({ code: said.code, says: said.says });
    case "event":
      return eventText(said.event, said.data, said.id);
  }
}
