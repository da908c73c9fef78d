/** The dashboard at `/` and its files. */
import { Elysia, t } from "elysia";
import { sha256 } from "../../base/sha256";
import type { KnownAddresses } from "../http/origins";
import { pathNotFound } from "../http/problem";
import type { Replies } from "../http/replies";
import { hasTag, qualityValue } from "../http/requests";
import { NoQuery } from "../request-schemas";
import {
  ASSET_PATH,
  type Asset,
  connectableAddresses,
  pageDocument,
  pagePolicy,
  type StaticFiles,
} from "./assets";

/** Assets are cached for a year, because their names change with their content. */
const CACHE_FOREVER = "public, max-age=31536000, immutable";
/** Browsers revalidate the document every time, because it refers to the current assets. */
const REVALIDATE = "no-cache";

export const dashboardRoutes = (
  addresses: KnownAddresses,
  replies: Replies,
  files: StaticFiles | undefined,
) => {
  const page = async (request: Request) => {
    if (files === undefined) throw pathNotFound("/");
    const members = connectableAddresses(addresses());
    const document = pageDocument(await files.dashboard(), members);
    const tag = `"${sha256(document)}"`;
    const headers = {
      ...SECURITY_HEADERS,
      "Cache-Control": REVALIDATE,
      "Content-Security-Policy": pagePolicy(members),
      ETag: tag,
    };
    const type = "text/html; charset=utf-8";
    return hasTag(request, tag)
      ? replies.body(null, { type, status: 304, headers })
      : replies.body(document, { type, headers });
  };

  return new Elysia({ normalize: false })
    .get("/", ({ request }) => page(request), {
      query: NoQuery,
      detail: { summary: "Open the dashboard", tags: ["Inspection"] },
    })
    .get(
      `${ASSET_PATH}:file`,
      async ({ params, request }) => {
        const assets: readonly Asset[] = Object.values((await files?.dashboard()) ?? {});
        const asset = assets.find(({ name }) => name === params.file);
        if (asset === undefined) throw pathNotFound(`${ASSET_PATH}${params.file}`);
        return fileReply(replies, asset, request);
      },
      { params: t.Object({ file: t.String() }), query: NoQuery, detail: { hide: true } },
    );
};

const SECURITY_HEADERS = { "X-Content-Type-Options": "nosniff", "Referrer-Policy": "no-referrer" };

function fileReply(replies: Replies, { gzipped, hash, plain, type }: Asset, request: Request) {
  const isGzipped = (qualityValue(request.headers.get("accept-encoding") ?? "", "gzip") ?? 0) > 0;
  const tag = isGzipped ? `"${hash}-gzip"` : `"${hash}"`;
  const headers = {
    ...SECURITY_HEADERS,
    "Cache-Control": CACHE_FOREVER,
    ETag: tag,
    Vary: "Accept-Encoding",
    ...(isGzipped && { "Content-Encoding": "gzip" }),
  };
  return hasTag(request, tag)
    ? replies.body(null, { type, status: 304, headers })
    : replies.body(isGzipped ? gzipped : plain, { type, headers });
}
