/** Programs that watch keys through the REST client or etcd's API until their host dies. */

import type { Message } from "../../../src/api/etcd/protocol/messages";
import { type Client, isClientError, type WatchedChange } from "../../../src/client";
import { textToKey } from "../../../src/model/key";
import type { KeySpan } from "../../../src/model/txn";
import type { ClientHost } from "../../../src/simulation/clients/client-network";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import type { WatchCheck, Watched } from "../models/watch-check";
import type { Run } from "../run";
import {
  etcdItemText,
  etcdSpan,
  keyOfEtcd,
  keyText,
  rangeOf,
  restItemText,
  revisionIn,
  txnOf,
} from "./key-apis";
import { ADMIN_TOKEN } from "./programs";

/** The pause before a program starts a failed watch again. */
const PAUSE_MS = 200;
/** How often an etcd client requests progress, and how many requests may stay unanswered. */
const PROGRESS_MS = 1000;
const UNANSWERED_MAX = 3;

export interface Watching extends Watched {
  readonly run: Run;
  readonly host: ClientHost;
  readonly check: WatchCheck;
}

function restSpans(spans: readonly KeySpan[]) {
  const texts = (isPrefix: boolean) =>
    spans.filter(({ end }) => (end !== null) === isPrefix).map(({ key }) => keyText(key));
  return { key: texts(false), prefix: texts(true) };
}

const restChangeText = (change: WatchedChange): string =>
  JSON.stringify([
    textToKey(change.key),
    change.type === "set" ? restItemText(change) : null,
    change.previous ? restItemText(change.previous) : null,
  ]);

/** The client reconnects by itself. The program restarts the watch only after an error. */
export async function watchByRest(watching: Watching, client: Client): Promise<void> {
  const { check, host, run, spans, wantsPrevious: previous } = watching;
  for (; ; await host.sleep(PAUSE_MS)) {
    const floor = run.committedRevision;
    const from = check.next === null ? undefined : Math.max(1, check.next);
    try {
      const options = { ...restSpans(spans), from, previous, progress: true };
      for await (const { events, revision } of client.watch(options)) {
        check.onStarted(events.length > 0 ? revision : revision + 1, floor);
        if (events.length > 0) check.onChanges(revision, events.map(restChangeText));
        else check.onProgress(revision);
      }
    } catch (error) {
      if (isClientError(error, "compacted")) check.onCompacted(error.facts.compactedRevision);
      // A watch may not start in the future.
      else if (from === undefined || from <= floor + 1) run.programs.tolerate(error);
    }
  }
}

/** With `initial`, applying all events gives the state at each revision, even after compaction. */
export async function mirrorByRest(watching: Watching, client: Client): Promise<void> {
  const { check, host, run, spans } = watching;
  const { model } = run.order;
  for (; ; await host.sleep(PAUSE_MS)) {
    const mirror = new Map<string, string>();
    try {
      const options = { ...restSpans(spans), initial: true, progress: true };
      for await (const { events, revision } of client.watch(options)) {
        for (const event of events) {
          if (event.type === "set") mirror.set(event.key, restItemText(event));
          else mirror.delete(event.key);
        }
        const read = model.read(
          txnOf(...spans.map((span) => rangeOf(span))),
          model.indexOf(revision),
        );
        const items = new Set(JSON.parse(read.results).flatMap(([, found]: string[][]) => found));
        const [expected, actual] = [items, mirror.values()].map((all) => [...all].sort().join());
        if (actual !== expected) check.violate(`has ${actual} at ${revision}, not ${expected}`);
        check.next = revision + 1;
      }
    } catch (error) {
      run.programs.tolerate(error);
    }
  }
}

/** Resumes at another node after the last revision that it has seen, as etcd's clients do. */
export async function watchByEtcd(watching: Watching, first: SimulatedNode): Promise<void> {
  const { check, host, run, spans, wantsPrevious: prev_kv } = watching;
  for (let node = first; ; node = run.programs.anyNode(host)) {
    const stream = host.etcdStream(node, "/etcdserverpb.Watch/Watch", ADMIN_TOKEN);
    const start_revision = check.next === null ? 0 : check.next + 1;
    const fragment = host.random.chance(0.5);
    stream.send({
      create_request: { ...spans.map(etcdSpan)[0], start_revision, prev_kv, fragment },
    });
    check.part = null;
    let unanswered = 0;
    const requestProgress = () => {
      if (++unanswered > UNANSWERED_MAX) return stream.cancel();
      stream.send({ progress_request: {} });
      clearTimer = host.surroundings.after(PROGRESS_MS, requestProgress);
    };
    let clearTimer = host.surroundings.after(PROGRESS_MS, requestProgress);
    for (;;) {
      const response = await stream.receive().catch(run.programs.tolerate);
      if (response?.compact_revision) check.onCompacted(response.compact_revision - 1);
      if (response === null || response.canceled) break;
      unanswered = 0;
      checkEtcdResponse(watching, response);
    }
    clearTimer();
    stream.cancel();
    await host.sleep(PAUSE_MS);
  }
}

function checkEtcdResponse({ check, run }: Watching, response: Message<"WatchResponse">): void {
  const { created, events, fragment } = response;
  const text = (item: Message<"KeyValue"> | null) => item && etcdItemText(run.order.model, item);
  const toText = ({ kv, prev_kv, type }: Message<"Event">) =>
    JSON.stringify([kv && keyOfEtcd(kv.key), type === "PUT" ? text(kv) : null, text(prev_kv)]);
  // A watch that catches up gets several revisions in one response.
  const byRevision = Map.groupBy(events, ({ kv }) => (kv?.mod_revision ?? 0) - 1);
  const at = revisionIn(response);
  // As in etcd, a watch of the present starts at the revision of its node, which may be old.
  if (created) check.onStarted(at + 1, 0);
  else if (events.length > 0) {
    for (const [revision, some] of byRevision)
      check.onChanges(revision, some.map(toText), fragment);
  } else if (check.part !== null) check.onChanges(at, [], fragment);
  else check.onProgress(at);
}
