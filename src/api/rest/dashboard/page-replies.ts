/** The responses for the documents and assets of the web pages, with their caching headers. */
import { sha256 } from "../../../base/sha256";
import { hasTag, qualityValue } from "../http/requests";
import { type Asset, PLAYGROUND_PATH, PLAYGROUND_POLICY, type Playground } from "./assets";

export interface PageReply {
  readonly body: string | Uint8Array<ArrayBuffer> | null;
  readonly type: string;
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
}

/** Assets are cached for a year, because their names change with their content. */
const CACHE_FOREVER = "public, max-age=31536000, immutable";
/** Browsers revalidate a document every time, because it refers to the current assets. */
const REVALIDATE = "no-cache";
const SECURITY_HEADERS = { "X-Content-Type-Options": "nosniff", "Referrer-Policy": "no-referrer" };
const HTML_TYPE = "text/html; charset=utf-8";

/** Serves a document with its content security policy. */
export function documentReply(document: string, policy: string, request: Request): PageReply {
  const headers = {
    "Cache-Control": REVALIDATE,
    "Content-Security-Policy": `${policy}; frame-ancestors 'none'`,
  };
  return unlessCached(request, sha256(document), { body: document, type: HTML_TYPE, headers });
}

/** Serves the asset called `name`. Returns null if there is none. */
export function assetReply(
  assets: readonly Asset[],
  name: string,
  request: Request,
): PageReply | null {
  const asset = assets.find((one) => one.name === name);
  if (asset === undefined) return null;
  const { gzipped, hash, plain, type } = asset;
  const isGzipped = (qualityValue(request.headers.get("accept-encoding") ?? "", "gzip") ?? 0) > 0;
  const headers = {
    "Cache-Control": CACHE_FOREVER,
    Vary: "Accept-Encoding",
    ...(isGzipped && { "Content-Encoding": "gzip" }),
  };
  const body = isGzipped ? gzipped : plain;
  return unlessCached(request, isGzipped ? `${hash}-gzip` : hash, { body, type, headers });
}

/** Serves the playground's document or one of its assets. Returns null for any other path. */
export function playgroundReply(
  { assets, document }: Playground,
  path: string,
  request: Request,
): PageReply | null {
  const folder = `${PLAYGROUND_PATH}/`;
  if (path === PLAYGROUND_PATH) return documentReply(document, PLAYGROUND_POLICY, request);
  // The document's relative URLs work only without the trailing slash.
  if (path === folder) return redirect(`..${PLAYGROUND_PATH}`);
  return path.startsWith(folder) ? assetReply(assets, path.slice(folder.length), request) : null;
}

export const redirect = (location: string): PageReply => ({
  body: null,
  type: HTML_TYPE,
  status: 302,
  headers: { Location: location },
});

/** Adds the ETag, and omits the body if the browser has it. */
function unlessCached(request: Request, hash: string, reply: Omit<PageReply, "status">): PageReply {
  const tag = `"${hash}"`;
  const tagged = { ...reply, headers: { ...SECURITY_HEADERS, ...reply.headers, ETag: tag } };
  return hasTag(request, tag) ? { ...tagged, body: null, status: 304 } : { ...tagged, status: 200 };
}
