/** Observes who leads an election, without taking part in it. */
import type { Calls } from "../calls/calls";
import type { Attempt } from "../http/call";
import { isSafeInUrl } from "../keys/url-safety";
import { isLeaderAnswer, type Leader } from "../model/responses";
import { decodeItem } from "../model/values";
import {
  type EventStream,
  type ReconnectOptions,
  readWithReconnect,
} from "../streams/event-stream";
import { checkName, nameInPath } from "./locks";

/**
 * Yields the current leader and each change until the signal is aborted. If `onLost` is set, the
 * current leader is yielded again after each reconnection.
 */
export async function* leaders(
  calls: Calls,
  path: string,
  { onLost, ...options }: ReconnectOptions,
): AsyncGenerator<Leader | null, void, undefined> {
  const name = nameInPath(path);
  // Every new stream starts with the current leader, which is skipped if it is unchanged.
  let lastEvent = "";
  /** Yields the leaders of one stream, and returns why it closed. */
  const read = async function* (stream: EventStream) {
    for await (const { data, event } of stream.events()) {
      if (event === "end") return String(JSON.parse(data).says);
      if (event !== "leader" || data === lastEvent) continue;
      const message = calls.readJson(data);
      if (!isLeaderAnswer(message)) return "the stream has an event of an unexpected shape";
      checkName(message, name);
      lastEvent = data;
      yield message.leader && decodeItem(message.leader);
    }
    return stream.reason;
  };
  const handleDisconnect = (reason: string) => {
    if (onLost === undefined) return;
    lastEvent = "";
    onLost(reason);
  };
  // The request has two forms: a `path` of its own, and a `topic` on a shared connection.
  const topicJson = () => `"election":${JSON.stringify(name)}`;
  const buildRequest = ({ timeout }: Attempt) => ({
    path: `${path}?timeout=${timeout}`,
    topic: { from: null, isLock: false, avoidsUrl: !isSafeInUrl(name), members: topicJson },
  });
  const reader = { buildRequest, hasTopic: true, read };
  yield* readWithReconnect(calls, { ...options, onLost: handleDisconnect }, reader);
}
