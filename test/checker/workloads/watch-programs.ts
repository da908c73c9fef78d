/** Programs that watch keys through the REST client until their host dies. */

import {
  type Client,
  isClientError,
  type WatchedChange,
  type WatchOptions,
} from "../../../src/client";
import { textToKey } from "../../../src/model/key";
import type { KeySpan } from "../../../src/model/txn";
import type { ClientHost } from "../../../src/simulation/clients/client-network";
import type { WatchCheck, Watched } from "../models/watch-check";
import type { Run } from "../run";
import { keyText, rangeOf, restItemText, txnOf } from "./key-apis";

/** The pause before a program starts a failed watch again. */
export const PAUSE_MS = 200;
/** How long a program is busy before it aborts a watch, so that revisions pile up in its client. */
const BUSY_MS = 100;

export interface Watching extends Watched {
  readonly run: Run;
  readonly host: ClientHost;
  readonly check: WatchCheck;
  /** The chance that a REST program aborts its watch after a revision. Default: 0. */
  readonly abortChance?: number | undefined;
}

/** Yields the revisions of a watch, and may abort it. Nothing may follow the abort. */
async function* watchUntilAborted(watching: Watching, client: Client, options: WatchOptions) {
  const { abortChance = 0, check, host, run } = watching;
  const aborter = new AbortController();
  const { signal } = aborter;
  for await (const update of client.watch({ ...options, signal })) {
    if (signal.aborted) check.violate(`receives revision ${update.revision} after its abort`);
    yield update;
    // In the liveness phase, a watcher must keep up.
    const mayAbort = abortChance > 0 && run.programs.listening === null;
    if (!mayAbort || !host.random.chance(abortChance)) continue;
    await host.sleep(BUSY_MS);
    aborter.abort();
  }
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
      for await (const { events, revision } of watchUntilAborted(watching, client, options)) {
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
      for await (const { events, revision } of watchUntilAborted(watching, client, options)) {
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
