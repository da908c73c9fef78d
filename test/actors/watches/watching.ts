/** Test helpers that change a store and record the messages of each watch. */
import { mock } from "bun:test";
import { defaultLimits, type NodeLimits } from "../../../src/actors/limits";
import { Watches } from "../../../src/actors/watches/watches";
import { textToKey } from "../../../src/model/key";
import { type KeySpan, spanOfPrefix } from "../../../src/model/txn";
import { type LogEntry, revision } from "../../../src/model/types";
import type { WatchMessage } from "../../../src/model/watch";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { AppliedLog } from "../../store/kv/applied-log";
import { FakeClock } from "../../support/fake-clock";

export const one = (key: string): KeySpan => ({ key: textToKey(key), end: null });
export const below = (prefix: string): KeySpan => spanOfPrefix(textToKey(prefix));

const textOf = (item: { readonly value: unknown } | null) =>
  (item?.value as { readonly text: string } | undefined)?.text ?? null;

/** Formats a message as `7 a=1 b=null`: the revision and its changes, with `+` if more follow. */
export function formatMessage(message: WatchMessage): string {
  if (message.kind === "progress") return `progress ${message.revision}`;
  if (message.kind === "end") {
    const from = message.reason === "compacted" ? ` ${message.compactedRevision}` : "";
    return `${message.reason}${from}`;
  }
  const changes = message.changes.map(
    ({ item, key, previous }) => `${key}=${textOf(item)}${previous ? `<${textOf(previous)}` : ""}`,
  );
  return [message.revision, ...changes, ...(message.more ? ["+"] : [])].join(" ");
}

export function watching(limits: Partial<NodeLimits> = {}) {
  const clock = new FakeClock();
  const projection = new KvProjection();
  const role = { hasLeader: true, isLagging: false };
  const watches = new Watches({
    clock,
    projection,
    limits: { ...defaultLimits, ...limits },
    raft: role,
    lag: role,
  });
  const apply = (entry: LogEntry) => {
    const result = projection.apply(entry);
    watches.onEntryApplied();
    return result;
  };
  const log = new AppliedLog({ apply });
  log.command({ op: "raiseLevel", idempotencyKey: null, level: 4 });
  const watch = (
    spans: readonly KeySpan[],
    { from = projection.revision + 1, room = Number.POSITIVE_INFINITY, wantsPrevious = false } = {},
  ) => {
    const messages: WatchMessage[] = [];
    const sink = { room };
    const onBehind = mock();
    const request = { spans, from: null, wantsPrevious, onBehind };
    const started = watches.add(request, revision(from), (message) => {
      messages.push(message);
      return --sink.room > 0;
    });
    if (started instanceof Error) throw started;
    return {
      messages,
      onBehind,
      cancel: started.cancel,
      requestProgress: started.requestProgress,
      /** Lets the sink accept this many more messages. */
      take: (count: number) => {
        sink.room = count;
        started.resume();
      },
      /** Returns the messages received since the last call. */
      drain: () => {
        clock.settle();
        return messages.splice(0).map(formatMessage);
      },
    };
  };
  return { clock, log, role, projection, watch, watches };
}
