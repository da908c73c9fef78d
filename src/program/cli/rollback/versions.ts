/** Lists the keys of a prefix at the revisions that a rollback compares. */
import type { KeyValue } from "../../../client/index";
import { keyId } from "../../../client/keys/state-watch";
import { LIST_ITEMS_MAX } from "../../../model/limits";
import { type Context, createOutageReporter } from "../context";

/** The writes to undo are those after `toRevision`, up to `fromRevision`. */
export interface Span {
  readonly prefix: string;
  readonly toRevision: number;
  readonly fromRevision: number;
  readonly currentRevision: number;
}

export interface Version {
  readonly item: KeyValue;
  readonly keyBytes: Buffer;
  /** The wall time at which it expires, if it has a TTL. */
  readonly expiresAtMs: number | null;
}

/** One key at the three revisions. A version is undefined if the key did not exist. */
export interface Versions {
  readonly key: string;
  readonly key_encoding?: "base64";
  readonly to: Version | undefined;
  readonly from: Version | undefined;
  readonly current: Version | undefined;
  /** Whether the key was written or deleted after `fromRevision`. */
  readonly isWrittenSince: boolean;
}

/** Yields the keys that exist at any of the revisions, in key order. */
export async function* listVersions(context: Context, span: Span): AsyncGenerator<Versions> {
  const written = await findLaterWrites(context, span);
  const listAt = (revision: number) => new Listing(context, span.prefix, revision);
  const to = listAt(span.toRevision);
  const from = listAt(span.fromRevision);
  const current = written.size === 0 ? null : listAt(span.currentRevision);
  const listings = current ? [to, from, current] : [to, from];
  for (;;) {
    const drained = listings.filter(({ needsPage }) => needsPage);
    if (drained.length > 0) await Promise.all(drained.map((listing) => listing.readPage()));
    const first = listings.reduce((one, other) => (other.precedes(one) ? other : one)).head;
    if (first === undefined) return;
    const { key, key_encoding } = first.item;
    const fromVersion = from.take(first);
    yield {
      key,
      ...(key_encoding && { key_encoding }),
      to: to.take(first),
      from: fromVersion,
      current: current ? current.take(first) : fromVersion,
      isWrittenSince: current !== null && written.has(keyId(first.item)),
    };
  }
}

/**
 * Returns the keys that were written after `fromRevision`. Listings would miss one that was created
 * and deleted again, such as a session that has logged out, or a job that has been completed.
 */
async function findLaterWrites(context: Context, span: Span): Promise<ReadonlySet<string>> {
  const { currentRevision, fromRevision, prefix } = span;
  const { client, isJson, signal } = context;
  const written = new Set<string>();
  if (fromRevision >= currentRevision) return written;
  const onLost = isJson ? undefined : createOutageReporter(context, "the rollback").onLost;
  const changes = client.watch({ prefix, from: fromRevision + 1, progress: true, onLost, signal });
  for await (const { events, revision } of changes) {
    if (revision <= currentRevision) for (const event of events) written.add(keyId(event));
    if (revision >= currentRevision) break;
  }
  signal.throwIfAborted();
  return written;
}

/** The keys at one revision, read a page at a time. */
class Listing {
  /** The rest of the page, with the next key at the end. */
  #unread: Version[] = [];
  /** Null after the last page. */
  #cursor: string | null | undefined;

  constructor(
    private readonly context: Context,
    private readonly prefix: string,
    private readonly revision: number,
  ) {}

  get head(): Version | undefined {
    return this.#unread.at(-1);
  }

  get needsPage(): boolean {
    return this.#unread.length === 0 && this.#cursor !== null;
  }

  precedes({ head: other }: Listing): boolean {
    const { head } = this;
    return head !== undefined && (other === undefined || head.keyBytes.compare(other.keyBytes) < 0);
  }

  /** Removes and returns the next version, if it has the key of `wanted`. */
  take(wanted: Version): Version | undefined {
    return this.head?.keyBytes.equals(wanted.keyBytes) ? this.#unread.pop() : undefined;
  }

  async readPage(): Promise<void> {
    const { client, signal, wallMs } = this.context;
    const range = { prefix: this.prefix, revision: this.revision, limit: LIST_ITEMS_MAX, signal };
    while (this.needsPage) {
      const page = await client.page({ ...range, cursor: this.#cursor ?? undefined });
      const nowMs = wallMs();
      this.#cursor = page.next_cursor;
      this.#unread = page.items.toReversed().map((item) => ({
        item,
        keyBytes: Buffer.from(item.key, item.key_encoding ?? "utf8"),
        expiresAtMs: item.expires_in_ms === undefined ? null : nowMs + item.expires_in_ms,
      }));
    }
  }
}
