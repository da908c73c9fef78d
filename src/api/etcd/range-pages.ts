/** Reads a range of any size in pages at one revision, for `RangeStream` and `HashKV`. */
import { latin1Bytes } from "../../base/bytes";
import { crc32 } from "../../base/crc32";
import { ByteWriter } from "../../codec/byte-writer";
import type { RangeRequest } from "../../model/request";
import { type Key, type KeyValue, NO_LEASE, type Revision } from "../../model/types";
import type { Call } from "./calls";
import { etcdError, withErrors } from "./errors";
import {
  fromEtcdRevision,
  toEtcdKeyValue,
  toEtcdRevision,
  toKeySpan,
  valueToBytes,
} from "./mapping";
import type { Draft, Message } from "./protocol/messages";
import { assertRange, rangeReadOptions } from "./range";

/** A page stays well below the 4 MiB that gRPC clients accept by default. */
const PAGE_BYTES_MAX = 1024 * 1024;
const PAGE_ITEMS_MAX = 1_000;

interface Page {
  readonly items: readonly KeyValue[];
  readonly isLast: boolean;
  /** Whether the range has keys after this page, even if they exceed the limit. */
  readonly more: boolean;
  /** The revision of all pages, and the count that was read with the first. */
  readonly revision: Revision;
  readonly count: number;
}

/**
 * Yields at least one page. Throws `compacted` if the revision is compacted in the meantime. With
 * `isSent`, a page keeps its memory until the client has read it.
 */
async function* readPages(
  range: Omit<RangeRequest, "kind">,
  call: Call,
  isSent = false,
): AsyncGenerator<Page> {
  const { context } = call;
  let { limit: remaining = Number.POSITIVE_INFINITY } = range;
  let next = range;
  let count: number | undefined;
  while (!call.context.signal.aborted) {
    const size = { limit: Math.min(remaining, PAGE_ITEMS_MAX), bytesMax: PAGE_BYTES_MAX };
    const found = await withErrors(
      call.send({ kind: "range", ...next, ...size }, { countsResponse: isSent }),
      {
        invalid_request: "futureRevision",
      },
    );
    const items = [...found.items];
    const { more, release } = found;
    if (isSent && release && context.keepUntilSent) context.keepUntilSent(release);
    else release?.();
    const revision = next.revision ?? found.revision;
    const last = items.at(-1);
    count ??= found.count;
    remaining -= items.length;
    const isLast = !more || remaining === 0 || last === undefined;
    yield { items, isLast, more, revision, count };
    if (isLast) return;
    // Waiting for the next page with this memory could deadlock.
    release?.();
    // This node has applied the revision, so the other pages need no quorum.
    next = {
      ...range,
      key: `${last.key}\0` as Key,
      revision,
      consistency: "stale",
      countsAll: false,
    };
    await new Promise<void>((resolve) => call.service.clock.defer(resolve));
  }
  throw etcdError("timeout");
}

/** Only the last message has the header, `more` and `count`. Sorting and filters are refused. */
export async function* rangeStream(
  requests: AsyncIterable<Message<"RangeRequest">>,
  call: Call,
): AsyncGenerator<Draft<"RangeStreamResponse">> {
  for await (const request of requests) {
    assertRange(request);
    const { selection, ...options } = rangeReadOptions(request);
    if (selection !== undefined) throw etcdError("streamWithSelection");
    const at = request.revision > 0 ? fromEtcdRevision(request.revision) : null;
    const consistency = request.serializable ? "stale" : "linearizable";
    const span = toKeySpan(request.key, request.range_end);
    const range = { ...span, ...options, revision: at, consistency, countsAll: true } as const;
    for await (const { count, isLast, items, more, revision } of readPages(range, call, true)) {
      const kvs = items.map(toEtcdKeyValue);
      const header = call.headers.at(at === null ? revision : undefined);
      const totals = { header, count, more: more && !request.count_only };
      yield { range_response: isLast ? { ...totals, kvs } : { kvs } };
    }
    return;
  }
}

/** Hashes this node's keys as they were at a revision, so compaction does not change the hash. */
export async function hashKeys(
  request: Message<"HashKVRequest">,
  call: Call,
): Promise<Draft<"HashKVResponse">> {
  // Only for its right: reading all keys alone does not allow an operator's call.
  await call.send({ kind: "hash" });
  const at = request.revision > 0 ? fromEtcdRevision(request.revision) : null;
  const range = { key: "" as Key, end: "" as Key, revision: at, consistency: "stale" } as const;
  const writer = new ByteWriter();
  let hash = 0;
  let hashRevision = 0;
  for await (const { items, revision } of readPages(range, call)) {
    for (const item of items) writeItem(writer, item);
    hash = crc32(writer.takeSubarray(), hash);
    hashRevision = toEtcdRevision(revision);
  }
  const { compactedRevision } = call.service.node.status;
  return {
    header: call.headers.current(),
    hash,
    hash_revision: hashRevision,
    compact_revision: compactedRevision === 0 ? -1 : toEtcdRevision(compactedRevision),
  };
}

function writeItem(writer: ByteWriter, item: KeyValue): void {
  writer
    .bytesField(latin1Bytes(item.key))
    .bytesField(valueToBytes(item.value))
    .varint(item.createRevision)
    .varint(item.modRevision)
    .varint(item.version)
    .longVarint(item.lease ?? NO_LEASE);
}
