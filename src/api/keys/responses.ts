/** Keys over HTTP: what requests ask of the key service, and its results as JSON. */
import type { ListAnswer, ReadContext, ReadOptions } from "../../actors/node-handle";
import type { Decision } from "../../model/command";
import { invalidRequest } from "../../model/errors";
import { HISTORY_ITEMS_DEFAULT, LIST_ITEMS_MAX, PIECE_LENGTH } from "../../model/limits";
import type { Txn } from "../../model/txn";
import { type Key, type Revision, revision } from "../../model/types";
import type { AccessService, Caller } from "../../service/access";
import { type KeyAndValue, keyFromText, prefixFromText } from "../../service/keys";
import { keyNotFound } from "../http/problem";
import type { Replies, ReplyFacts } from "../http/replies";
import { hasTag, readOptions, type WriteRequest, wantsType, writeOptions } from "../http/requests";
import { pieceStream } from "../http/streams";
import type { HistoryQuery, ListQuery, ReadQuery } from "../request-schemas";
import { historyJson, keyMember, keyValueJson, rawValue, readKey, resultsJson } from "./json";

interface GetRequest {
  readonly caller: Caller;
  readonly request: Request;
  readonly params: { readonly key: string };
  readonly query: (typeof ReadQuery)["static"];
}
const JSON_TYPE = "application/json";
const BYTES_TYPE = "application/octet-stream";

export class KeyAnswers {
  constructor(
    private readonly access: AccessService,
    private readonly replies: Replies,
  ) {}

  /** `isTagged`: with an `ETag`, and the value alone where the client asks for bytes. */
  async get(
    { caller, request, params, query }: GetRequest,
    { isTagged = false } = {},
  ): Promise<Response> {
    const key = keyFromText(params.key);
    const options = readOptions(query);
    const found = await this.access.of(caller).keys.get(key, options);
    const { item, release } = found;
    const facts = factsOf(found, options);
    if (item === null) return this.replies.problem(keyNotFound(params.key), request, facts);
    if (!isTagged) return this.json([keyValueJson(item)], facts, release);

    const tag = `"${item.modRevision}"`;
    const tagged = { ...facts, headers: { ...facts.headers, ETag: tag, Vary: "Accept" } };
    const isUnchanged = hasTag(request, tag);
    const type = wantsType(request, BYTES_TYPE) ? BYTES_TYPE : JSON_TYPE;
    if (type === JSON_TYPE && !isUnchanged) {
      return this.json([keyValueJson(item)], tagged, release);
    }
    // Not as a stream, which has no Content-Length: a raw value does not show where it ends.
    release?.();
    return isUnchanged
      ? this.replies.body(null, { ...tagged, status: 304, type })
      : this.replies.body(rawValue(item.value), { ...tagged, type });
  }

  async list(caller: Caller, query: (typeof ListQuery)["static"]): Promise<Response> {
    const { keys } = this.access.of(caller);
    const prefix = prefixFromText(query.prefix ?? "");
    const options = readOptions(query);
    const page = await keys.list({
      prefix,
      ...(query.cursor === undefined ? FIRST_PAGE : readCursor(query.cursor, prefix)),
      limit: query.limit ?? LIST_ITEMS_MAX,
      ...options,
    });
    const keysOnly = query.keys_only ?? false;
    const pieces = listJson(page, { keysOnly, hasHistory: keys.hasHistory });
    return this.json(pieces, factsOf(page, options), page.release);
  }

  async history(caller: Caller, query: (typeof HistoryQuery)["static"]): Promise<Response> {
    const { before, key, key_encoding: encoding, limit = HISTORY_ITEMS_DEFAULT } = query;
    const options = readOptions(query);
    const read = readKey(key, encoding);
    const page = await this.access.of(caller).keys.changesOf(read, {
      before: before === undefined ? null : revision(before),
      limit,
      ...options,
    });
    return this.json(historyJson(read, page), factsOf(page, options), page.release);
  }

  async compact(caller: Caller, at: Revision, timeoutMs: number): Promise<Response> {
    const result = await this.access.of(caller).keys.compact(at, timeoutMs);
    const members = `"compacted_revision":${result.compactedRevision}`;
    return this.replies.json(`{${members},${decisionMembers(result)}}`, result);
  }

  /** `read` is called once there is room for the write, so that no body is read before. */
  async set(write: WriteRequest, read: () => Promise<KeyAndValue>): Promise<Response> {
    const result = await this.access.of(write.caller).keys.set(read, writeOptions(write));
    return this.replies.json(`{${keyMember(result.key)},${decisionMembers(result)}}`, result);
  }

  async delete(write: WriteRequest, key: string): Promise<Response> {
    const result = await this.access
      .of(write.caller)
      .keys.delete(keyFromText(key), writeOptions(write));
    const members = `${keyMember(result.key)},"deleted":${result.deleted}`;
    return this.replies.json(`{${members},${decisionMembers(result)}}`, result);
  }

  async transact(write: WriteRequest, read: () => Promise<Txn>): Promise<Response> {
    const result = await this.access.of(write.caller).keys.transact(read, writeOptions(write));
    const { results, succeeded, txn } = result;
    const answers = results === null ? "null" : resultsJson(txn, succeeded, results);
    const members = `"succeeded":${succeeded},"results":${answers}`;
    return this.json([`{${members},${decisionMembers(result)}}`], result, result.release);
  }

  /** Sends a large answer piece by piece, and any other at once. */
  private json(
    texts: Iterable<string>,
    facts: ReplyFacts,
    release: ReadContext["release"],
  ): Response {
    if (release === undefined) return this.replies.json([...texts].join(""), facts);
    const body = pieceStream({ pieces: encoded(texts), release });
    return this.replies.body(body, { ...facts, type: JSON_TYPE });
  }
}

/** A stale answer says how old it may be. */
function factsOf({ revision, stalenessMs }: ReadContext, { consistency }: ReadOptions): ReplyFacts {
  if (consistency === "linearizable") return { revision };
  return { revision, headers: { "X-Balsa-Staleness-Ms": `${stalenessMs ?? "unknown"}` } };
}

/** A page of keys as JSON, part by part. */
function* listJson(
  page: ListAnswer,
  options: { readonly keysOnly: boolean; readonly hasHistory: boolean },
): Generator<string> {
  yield '{"items":[';
  let separator = "";
  for (const item of page.items) {
    yield separator + keyValueJson(item, options);
    separator = ",";
  }
  const last = page.items.at(-1);
  const next =
    page.more && last !== undefined
      ? `"${cursorAfter(last.key, options.hasHistory ? page.revision : null)}"`
      : "null";
  yield `],"next_cursor":${next},"revision":${page.revision}}`;
}

/** The texts as one, in pieces of about `PIECE_LENGTH`. */
function* encoded(texts: Iterable<string>): Generator<Uint8Array> {
  const encoder = new TextEncoder();
  let piece = "";
  for (const text of texts) {
    piece += text;
    if (piece.length < PIECE_LENGTH) continue;
    yield encoder.encode(piece);
    piece = "";
  }
  yield encoder.encode(`${piece}\n`);
}

const decisionMembers = ({ revision, term, index }: Decision): string =>
  `"revision":${revision},"term":${term},"index":${index}`;

/** Where a page begins, and the revision of the pages before. */
interface Place {
  readonly after: Key | null;
  readonly pagedAt: Revision | null;
}
const FIRST_PAGE: Place = { after: null, pagedAt: null };

/** The first character says which encoding follows: a key, or a revision, a colon and a key. */
const KEY_ALONE = "1";
const WITH_REVISION = "2";

/** An opaque place in a listing. Nodes that keep no history know only a key alone. */
function cursorAfter(key: Key, pagedAt: Revision | null): string {
  const text = pagedAt === null ? KEY_ALONE + key : `${WITH_REVISION}${pagedAt}:${key}`;
  return Buffer.from(text, "latin1").toString("base64url");
}

/** **Errors**: `invalid_request` for a cursor of another listing. */
function readCursor(cursor: string, prefix: Key): Place {
  const text = Buffer.from(cursor, "base64url").toString("latin1");
  const [, digits, key = ""] = /^(?:1|2([0-9]{1,16}):)(.+)$/s.exec(text) ?? [];
  const pagedAt = digits === undefined ? null : revision(Number(digits));
  const after = key as Key;
  const isOurs = key !== "" && cursorAfter(after, pagedAt) === cursor;
  if (isOurs && after.startsWith(prefix)) return { after, pagedAt };
  throw invalidRequest("the cursor is not a next_cursor of a listing of this prefix");
}
