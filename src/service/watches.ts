/** Watches for every front end: what is checked before one begins. */
import type { NodeHandle } from "../actors/node-handle";
import { invalidRequest, invalidRevision } from "../model/errors";
import { WATCH_SPANS_MAX } from "../model/limits";
import type { Watch, WatchRequest, WatchSink } from "../model/watch";
import { assertKeySize, assertPrefixSize } from "./sizes";

export class WatchService {
  constructor(private readonly node: NodeHandle) {}

  /**
   * Tells `sink` what becomes of some keys until the watch is cancelled or ended by a message.
   *
   * Without `from` it begins behind everything that was acknowledged before the request. The first
   * message comes in a later turn of the loop: changes that were missed, or how far the watch is.
   *
   * **Errors**: `RequestError` `invalid_request`, `compacted`, `not_enabled`, `overloaded`, and
   * those of a read.
   */
  async watch(request: WatchRequest, timeoutMs: number, sink: WatchSink): Promise<Watch> {
    const watch = await this.begin(request, timeoutMs, sink);
    const { from } = request;
    const { revision } = this.node.vitals();
    if (from === null || from <= revision + 1) return watch;
    // The cluster has not reached such a revision, so it comes from another one.
    watch.cancel();
    throw invalidRevision(from, revision);
  }

  /** The same for a watch that may begin with a revision that has not been yet. */
  async begin(
    { spans, ...request }: WatchRequest,
    timeoutMs: number,
    sink: WatchSink,
  ): Promise<Watch> {
    if (spans.length === 0 || spans.length > WATCH_SPANS_MAX) {
      throw invalidRequest(`a watch is of 1 to ${WATCH_SPANS_MAX} keys and prefixes`);
    }
    for (const { end, key } of spans) {
      if (end === null) assertKeySize(key.length);
      else assertPrefixSize(key.length);
    }
    return this.node.watch({ ...request, spans }, timeoutMs, sink);
  }
}
