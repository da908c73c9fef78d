/** The dashboard at `/`, the playground at `/playground`, and their files. */
import { Elysia, t } from "elysia";
import { type KnownAddresses, urlPath } from "../http/origins";
import { pathNotFound } from "../http/problem";
import type { Replies } from "../http/replies";
import { NoQuery } from "../request-schemas";
import {
  ASSET_PATH,
  connectableAddresses,
  PLAYGROUND_PATH,
  pageDocument,
  pagePolicy,
  type StaticFiles,
} from "./assets";
import { assetReply, documentReply, type PageReply, playgroundReply } from "./page-replies";

type Serve = (files: StaticFiles, path: string, request: Request) => Promise<PageReply | null>;

export const dashboardRoutes = (
  addresses: KnownAddresses,
  replies: Replies,
  files: StaticFiles | undefined,
) => {
  const respond = async (request: Request, serve: Serve) => {
    const path = urlPath(request.url);
    const reply = files === undefined ? null : await serve(files, path, request);
    if (reply === null) throw pathNotFound(path);
    return replies.body(reply.body, reply);
  };
  const dashboard: Serve = async (files, _, request) => {
    const members = connectableAddresses(addresses());
    const document = pageDocument(await files.dashboard(), members);
    return documentReply(document, pagePolicy(members), request);
  };
  const hidden = { query: NoQuery, detail: { hide: true } };
  const file = { ...hidden, params: t.Object({ file: t.String() }) };

  return new Elysia({ normalize: false })
    .get("/", ({ request }) => respond(request, dashboard), {
      query: NoQuery,
      detail: { summary: "Open the dashboard", tags: ["Inspection"] },
    })
    .get(`${ASSET_PATH}:file`, ({ request }) => respond(request, dashboardAsset), file)
    .get(PLAYGROUND_PATH, ({ request }) => respond(request, playground), {
      query: NoQuery,
      detail: { summary: "Open the Raft playground", tags: ["Inspection"] },
    })
    .get(`${PLAYGROUND_PATH}/`, ({ request }) => respond(request, playground), hidden)
    .get(`${PLAYGROUND_PATH}/:file`, ({ request }) => respond(request, playground), file);
};

const dashboardAsset: Serve = async (files, path, request) =>
  assetReply(Object.values(await files.dashboard()), path.slice(ASSET_PATH.length), request);

const playground: Serve = async (files, path, request) =>
  playgroundReply(await files.playground(), path, request);
